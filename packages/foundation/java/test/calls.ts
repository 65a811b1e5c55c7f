// Seeded calls of Java's functions. `everyday` ones must have a result; the others may be refused as unsupported.
import { SimpleDateFormat } from '../src/date-format.ts'
import { ZONE_NAMES } from '../src/date-letters.ts'

export type Call = readonly [operation: string, ...args: string[]]

const NOW = String(Date.UTC(2026, 5, 15))
const words = (text: string): string[] => text.split(' ')

const ATOMS = words(
  String.raw`a a b b c A B 1 - _ \. . . \d \D \w \W \s \S \h \v \n \r \x61 \u0042 \0141 \cJ \Qa.\E \- ] } é \p{Alpha} \p{Lower} \P{Digit}` +
    String.raw` \p{Punct} \pL \p{Lu} \p{IsLatin} ^ $ \A \z \Z \b \B \1 \k<n> (?i) (?-i) (?s) (?m) (?d)`
)
const CLASS_ITEMS = words(
  String.raw`a b B 1 - - . ^ _ a-c A-Z 0-9 Z-a \w \d \W \s \S \] \Q-]\E \p{Upper} \P{Alpha} && && & é`
)
const GROUPS = words('( ( ( ( (?: (?: (?<n> (?i: (?-i: (?> (?= (?! (?<= (?<!')
const QUANTIFIERS = words('* + ? * + ? *? +? ?? *+ ++ ?+ {2} {1,2} {0,1} {2,} {1,2}? {0,2}+')
const STRAY = words('( ) [ ] { * \\ \\y {2,1} (?z) \\x (?<1>')
const TEXT = [...'aaaabbbcAB1-_. \n\réÉ']
const REPLACEMENTS = words('<$0> <$0> <$1> <$1> $1:$2 $10 \\$1 x $ \\\\')
const DATE_PARTS = words(
  "yyyy yyyy yy y YYYY YY MM MM M MMM MMMM LLL dd dd d DDD D ww W F EEE EEEE u a HH H kk KK hh mm ss SSS S G GGGG z zzzz Z X XX XXX 'T' '' 'o''c'"
)
const SEPARATORS = ['', '', '-', '-', ' ', ' ', ':', '/', '.']

const EVERYDAY_PATTERNS = words(
  String.raw`([\w-.]+) ([\w\d-_]+) \Qdb.shop\E(.*) \A(.*)\z (a)|(?i)DB.* (\p{Digit}+) ([^.]++)\..* ([^.]+)\.([^.]+)\.(.*) (.*)? (.*?)` +
    String.raw` (?i)^CN=(.*?),OU=.*$ ([a-z&&[^b]]+).* (?<db>\w+)\.(?:shop|x)(\..+)? (?!_)(.*)(?<!\.internal) (.)\1.* (\w+\.)+.*`
)
const EVERYDAY_TEXTS = words('db.shop.orders 2024 a.internal __x cn=Ann,ou=x aab 😀.b')
const EVERYDAY_DATES = [
  ...['yyyyMMdd 20240115', 'yyyyMMdd 20241231', 'yyyyMMddHHmmss 20240115103000', 'ddMMyyyy 15012024'],
  ...['MMddyyyy 01152024', 'dd/MM/yy 15/01/99', 'dd-MMM-yy 15-JAN-85', 'yy-MM-dd 46-06-14', 'yy-MM-dd 46-06-16'],
  ...['yyyy-MM-dd 0001-01-01', 'yyyy-MM-dd 1582-10-10', 'yyyy-MM-dd 2023-02-30', 'YYYY-MM-dd 2024-03-15'],
  ...['yyyy-DDD 2024-060', 'kk:mm 24:30', 'ss.SSSSSS 01.123456', 'yyyy-MM-dd 2024/01/15', 'HH:mmz 10:30GMT+02:00']
].map(words)

export function everydayCalls(): Call[] {
  const zoned = ZONE_NAMES.flatMap((zone) => [zone[0], zone[1]]).flatMap((name) =>
    ['1971-01', '1995-07', '2024-01', '2024-07'].map((month) => ['yyyy-MM z', `${month} ${name}`])
  )
  return [
    ...EVERYDAY_PATTERNS.flatMap((pattern) =>
      EVERYDAY_TEXTS.flatMap((text): Call[] => [
        ['matches', pattern, text],
        ['replaceFirst', pattern, text, '<$1>']
      ])
    ),
    ...[...EVERYDAY_DATES, ...zoned].map(([pattern, text]): Call => ['parse', pattern, text, NOW]),
    ...words('0 -0 10 1e7 9999999 0.001 0.00099 6.022e23 2e23 5e-324 1.4e-45 1.00390625 Infinity NaN').flatMap(
      (text): Call[] => [
        ['double', text],
        ['float', text]
      ]
    )
  ]
}

class Generator {
  #state: number

  constructor(seed: number) {
    this.#state = seed
  }

  below(limit: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#state / 2 ** 32) * limit)
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]
  }

  some(countMax: number, make: () => string): string {
    return Array.from({ length: 1 + this.below(countMax) }, make).join('')
  }

  characterClass(depth: number): string {
    const item = (): string =>
      depth > 0 && this.below(6) === 0 ? this.characterClass(depth - 1) : this.pick(CLASS_ITEMS)
    return `[${this.below(4) === 0 ? '^' : ''}${this.some(4, item)}]`
  }

  pattern(depth: number): string {
    return this.some(3, () => {
      const kind = this.below(100)
      if (kind === 0) return this.pick(STRAY)
      if (kind < 8) return '|'
      let atom = this.pick(ATOMS)
      if (kind < 22) atom = this.characterClass(2)
      else if (kind < 52 && depth > 0) atom = `${this.pick(GROUPS)}${this.pattern(depth - 1)})`
      return this.below(5) < 2 ? atom + this.pick(QUANTIFIERS) : atom
    })
  }

  patternCalls(): Call[] {
    const pattern = this.pattern(2)
    const text = (lengthMax: number): string => this.some(lengthMax, () => this.pick(TEXT))
    return [
      ['matches', pattern, text(2)],
      ['replaceAll', pattern, text(12), '<$0>'],
      [this.pick(['replaceAll', 'replaceFirst']), `(${pattern})?${this.pattern(1)}`, text(12), this.pick(REPLACEMENTS)],
      ['split', pattern, text(8)]
    ]
  }

  dateCalls(): Call[] {
    const pattern = this.some(6, () => this.pick(DATE_PARTS) + this.pick(SEPARATORS))
    const spanMs = this.pick([4e12, 4e12, 4e12, 2e14])
    const time = (): number => this.below(spanMs) - spanMs / (spanMs > 4e12 ? 2 : 8)
    const offsetMs = pattern.includes('z') ? 0 : this.pick([0, 0, 19_800_000, -12_600_000])
    const calls: Call[] = [['format', pattern, String(time()), String(offsetMs)]]
    try {
      const text = new SimpleDateFormat(pattern).format(time(), offsetMs)
      const at = this.below(text.length + 1)
      const damaged = text.slice(0, at) + this.pick([...'0123456789 -x', '']) + text.slice(at + this.below(2))
      for (const given of [text, damaged]) calls.push(['parse', pattern, given, NOW])
    } catch {
      // The first call compares the refusal.
    }
    return calls
  }

  numberCalls(): Call[] {
    const bytes = Buffer.from(Array.from({ length: 8 }, () => this.below(256)))
    const short = `${this.below(10_000)}e${this.below(24) - 12}`
    const key = (): string => `${this.some(6, () => this.pick([...'abcdxyz01-é']))},`
    return [
      ['double', this.pick([String(bytes.readDoubleBE()), short])],
      ['float', this.pick([String(bytes.readFloatBE()), short, String(this.below(4096) * 2 ** (this.below(40) - 20))])],
      ['float', String(2 ** (this.below(276) - 149))],
      ['hashOrder', this.some(this.pick([4, 30]), key).slice(0, -1)]
    ]
  }
}

export function generatedCalls(seed: number, rounds: number): Call[] {
  const generator = new Generator(seed)
  return Array.from({ length: rounds }, (_, round) => [
    ...generator.patternCalls(),
    ...generator.dateCalls(),
    ...(round % 4 === 0 ? generator.numberCalls() : [])
  ]).flat()
}
