// Runs calls here and in the JDK. `node packages/foundation/java/test/compare.ts` records the results of the `java` on PATH (19 or
// later).
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { SimpleDateFormat } from '../src/date-format.ts'
import { doubleToString, floatToString, JavaError, Pattern, stringsInHashOrder } from '../src/index.ts'
import { type Call, everydayCalls, generatedCalls } from './calls.ts'

export type Result = readonly [Call, string]

export const RECORDED = join(import.meta.dirname, 'jdk-results.json.gz')

const operations: Readonly<Record<string, (...args: string[]) => string>> = {
  double: (text) => doubleToString(Number(text)),
  float: (text) => floatToString(Number(text)),
  hashOrder: (keys) => stringsInHashOrder(keys.split(',')).join(),
  matches: (pattern, text) => String(new Pattern(pattern).whole.test(text)),
  replaceAll: (pattern, text, replacement) => new Pattern(pattern).replacer(replacement).all(text),
  replaceFirst: (pattern, text, replacement) => new Pattern(pattern).replacer(replacement).first(text),
  split: (pattern, text) => new Pattern(pattern).split(text).join('|'),
  format: (pattern, ms, offsetMs) => new SimpleDateFormat(pattern).format(Number(ms), Number(offsetMs)),
  parse: (pattern, text, nowMs) => String(new SimpleDateFormat(pattern).parse(text, Number(nowMs)) ?? 'unparseable')
}

function ownResult([operation, ...args]: Call): string {
  try {
    return operations[operation](...args)
  } catch (error) {
    if (error instanceof JavaError) return error.isUnsupported ? 'unsupported' : 'invalid'
    throw error
  }
}

export function jdkResults(calls: readonly Call[]): { release: number; results: Result[] } {
  const input = calls.map((call) => call.map((text) => Buffer.from(text, 'utf16le').toString('hex')).join(' '))
  const args = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', join(import.meta.dirname, 'Oracle.java')]
  const [release, ...lines] = execFileSync('java', args, { input: `${input.join('\n')}\n`, maxBuffer: 2 ** 28 })
    .toString()
    .split('\n')
  const results = calls.map((call, at): Result => [call, Buffer.from(lines[at], 'hex').toString('utf16le')])
  return { release: Number(release), results }
}

/** The results that differ, and the number of calls that are refused as unsupported although Java has a result. */
export function compare(results: readonly Result[]): { differences: string[]; refused: number } {
  const differences: string[] = []
  let refused = 0
  for (const [call, expected] of results) {
    const found = ownResult(call)
    // Java looks at a replacement only after a match.
    const isEarlier = found === 'invalid' && call[0].startsWith('replace') && expected === call[2] && call[3] !== '<$0>'
    if (found === 'unsupported') refused += Number(expected !== 'invalid')
    else if (found !== expected && !isEarlier) differences.push(JSON.stringify({ call, expected, found }))
  }
  return { differences, refused }
}

if (import.meta.filename === process.argv[1]) {
  const everyday = jdkResults(everydayCalls())
  if (everyday.release < 19) throw new Error(`Java ${everyday.release} prints some numbers with a superfluous digit`)
  const generated = jdkResults(generatedCalls(1, 600)).results
  writeFileSync(
    RECORDED,
    gzipSync(JSON.stringify({ release: everyday.release, everyday: everyday.results, generated }))
  )
}
