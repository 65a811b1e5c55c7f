// sasl.jaas.config: `class flag key="value" …;`. Kafka's three modules are supported, and those of Kerberos and AWS.
// Options are parsed as in JAAS: quoted or unquoted, and `\` escapes a character in quotes.
import { OdradekError } from '@odradek/base'

export interface JaasEntry {
  /** PlainLoginModule, ScramLoginModule, OAuthBearerLoginModule, Krb5LoginModule or AWS's IAMLoginModule. */
  readonly module: 'plain' | 'scram' | 'oauthbearer' | 'kerberos' | 'aws-msk-iam'
  readonly options: Readonly<Record<string, string>>
  /** In a section, the module is `sufficient` or `optional`: after its failure the next one is tried. */
  readonly mayFail?: true
}

const modules: Readonly<Record<string, JaasEntry['module']>> = {
  'org.apache.kafka.common.security.plain.PlainLoginModule': 'plain',
  'org.apache.kafka.common.security.scram.ScramLoginModule': 'scram',
  'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule': 'oauthbearer',
  'com.sun.security.auth.module.Krb5LoginModule': 'kerberos',
  'software.amazon.msk.auth.iam.IAMLoginModule': 'aws-msk-iam'
}
const flags = ['required', 'requisite', 'sufficient', 'optional']

/** The punctuation tokens are symbols, because a password may be "=" or ";". */
const EQUALS = Symbol('=')
const END = Symbol(';')
type Token = string | typeof EQUALS | typeof END

/** Throws SASL_CONFIG_INVALID, without the text in the message. */
export function parseJaasConfig(text: string): JaasEntry {
  const tokens = tokenize(text)
  const module = loginModule(tokens[0])
  if (module === undefined) throw invalid(`the login module must be one of ${Object.keys(modules).join(', ')}`)
  if (tokens.length > 1 && tokens.indexOf(END) !== tokens.length - 1)
    throw invalid('it must end with one semicolon, and configure one login module')
  return { module, options: parseOptions(tokens.slice(1, -1)) }
}

/** The supported modules of a section in a JAAS file, which has one for each mechanism. Throws SASL_CONFIG_INVALID. */
export function parseJaasSection(text: string): JaasEntry[] {
  const entries: JaasEntry[] = []
  for (const tokens = tokenize(text); tokens.length > 0;) {
    if (!tokens.includes(END)) throw invalid('each login module must end with a semicolon')
    const [className, ...rest] = tokens.splice(0, tokens.indexOf(END) + 1).slice(0, -1)
    const module = loginModule(className)
    const options = parseOptions(rest)
    const mayFail = /^(sufficient|optional)$/i.test(String(rest[0]))
    if (module !== undefined) entries.push({ module, options, ...(mayFail && { mayFail }) })
  }
  return entries
}

function loginModule(className: Token | undefined): JaasEntry['module'] | undefined {
  return typeof className === 'string' && Object.hasOwn(modules, className) ? modules[className] : undefined
}

function parseOptions([flag, ...rest]: readonly Token[]): JaasEntry['options'] {
  if (typeof flag !== 'string' || !flags.includes(flag.toLowerCase()))
    throw invalid(`the login module must be followed by one of ${flags.join(', ')}`)
  const options: Record<string, string> = {}
  for (let i = 0; i < rest.length; i += 3) {
    const [key, equals, value] = rest.slice(i, i + 3)
    if (typeof key !== 'string' || equals !== EQUALS || typeof value !== 'string')
      throw invalid('its options must be key="value"')
    options[key] = value
  }
  return options
}

/** Splits the text into words and punctuation, without comments. */
function tokenize(text: string): Token[] {
  const tokens: Token[] = []
  const pattern =
    /\s+|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|"((?:[^"\\\n]|\\[\s\S])*)"|'((?:[^'\\\n]|\\[\s\S])*)'|([=;])|([^\s"'=;]+)/y
  while (pattern.lastIndex < text.length) {
    const match = pattern.exec(text)
    if (match === null) throw invalid('a quotation mark is not closed')
    const [, double, single, mark, bare] = match
    const quoted = double ?? single
    if (quoted !== undefined) tokens.push(unescaped(quoted))
    else if (mark !== undefined) tokens.push(mark === '=' ? EQUALS : END)
    else if (bare !== undefined) tokens.push(bare)
  }
  return tokens
}

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', f: '\f', a: '\x07', v: '\v' }

function unescaped(text: string): string {
  return text.replaceAll(
    /\\(?:([0-3][0-7]{2}|[0-7]{1,2})|([\s\S]))/g,
    (_, octal: string | undefined, letter: string) =>
      octal === undefined ? (escapes[letter] ?? letter) : String.fromCharCode(Number.parseInt(octal, 8))
  )
}

function invalid(what: string): OdradekError {
  return new OdradekError('SASL_CONFIG_INVALID', `Invalid value [hidden] for configuration sasl.jaas.config: ${what}`, {
    reason: 'SETTING_INVALID',
    details: { setting: 'sasl.jaas.config', problem: what }
  })
}
