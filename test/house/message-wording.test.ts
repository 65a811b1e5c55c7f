// Code must not depend on the wording of our own messages: it tests `code`, or `reason` and `details`. Text from other
// software may be matched, below a comment that starts with "Foreign text:" and names the source.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { test } from 'node:test'

const root = join(import.meta.dirname, '../..')

const MESSAGE = String.raw`(?:(?:[mM]essage|[pP]roblem|[wW]arning|\breason|\bwhy|\badvice|\bnotice|\btrace)\b|messages\[\w+\]|(?:errorText|messageOf|describeError|describeCause|javaError)\(\w+\)|String\((?:error|cause)\))`
const METHOD = String.raw`\.(?:includes|startsWith|endsWith|indexOf|search|match|matchAll|replace|replaceAll|split)\(`
const PHRASE = '[a-zA-Z]{2} [a-z]{2}'
const PATTERNS = [
  String.raw`${MESSAGE}\??${METHOD}(?!'\\n')`,
  String.raw`\.(?:test|exec)\((?:[\w.?( ]|as Error\))*${MESSAGE}`,
  String.raw`(?:\.message|errorText\(\w+\)) [!=]== ['"\x60](?!string'|')`,
  // A phrase is wording, whatever the variable is called.
  String.raw`${METHOD}['"\x60/][^'"\x60/]*${PHRASE}`,
  String.raw`/[^/]*${PHRASE}[^/]*/[a-z]*\.(?:test|exec)\(`
].map((source) => new RegExp(source))

/** The number of other matching lines that a file may have, and why. */
const EXCEPTIONS: Readonly<Record<string, readonly [count: number, why: string]>> = {
  'foundation/base/src/topic-partition.ts': [1, 'parses a wire format that the same file writes'],
  'foundation/config/src/validators.ts': [1, "parses Apache Kafka's descriptions of validators"],
  'services/connect/src/herder/secrets.ts': [1, 'redacts passwords'],
  'services/connect/src/rest/api.ts': [1, 'redacts a value'],
  'programs/odradek/src/commands/cluster-events.ts': [1, 'escapes control characters'],
  'services/operations/src/typed-values.ts': [1, "parses a user's input"],
  'foundation/protocol/src/reader.ts': [1, 'tests the name of a protocol message'],
  'foundation/protocol/src/schema.ts': [1, 'tests the name of a protocol message'],
  'foundation/security/src/sasl/oauthbearer-server.ts': [1, 'parses a SASL message'],
  'foundation/security/src/sasl/scram-server.ts': [2, 'parses SASL messages'],
  'programs/server/src/rest/node-rest.ts': [1, 'adds a prefix to setting names'],
  'programs/server/src/run-server.ts': [1, 'parses /proc'],
  'libraries/streams/src/assignment/group-member.ts': [1, "matches a broker's message"],
  'plugins/zookeeper/src/brokers/discovery.ts': [1, 'removes a final period']
}

/** A "Foreign text:" comment covers the next three lines. */
function findWordingBranches(source: string): string[] {
  const lines = source.split('\n')
  const isCandidate = new RegExp(String.raw`${METHOD}|\.(?:test|exec)\(|== ['"\x60]`)
  return lines.filter((line, at) => {
    if (!isCandidate.test(line) || !PATTERNS.some((pattern) => pattern.test(line))) return false
    return !lines.slice(Math.max(0, at - 3), at).some((above) => above.includes('// Foreign text: '))
  })
}

test('the check finds each kind of branch on wording, unless the text is declared foreign', () => {
  for (const line of [
    "if (error.message.includes('closed')) return",
    "if (error.message === 'closed') return",
    'const name = NAMED.exec((error as Error).message)',
    "errorText(error).replace(/^password: /, '')",
    "wrong?.startsWith('Unknown topic config')",
    '/new table/.test(text)'
  ]) {
    assert.deepEqual(findWordingBranches(line), [line])
    assert.deepEqual(findWordingBranches(`// Foreign text: OpenSSL.\n${line}`), [])
  }
  assert.deepEqual(findWordingBranches("if (error.reason === 'SETTING_INVALID' || /AUTH/.test(error.code)) return"), [])
})

test('no source file depends on the wording of our own messages', () => {
  const files = globSync('*/*/src/**/*.ts', { cwd: join(root, 'packages') })
    .map((file) => file.replaceAll(sep, '/'))
    .filter((file) => !/^testkit\/|\/generated\//.test(file))
  assert.ok(files.length > 0)

  const found = files.flatMap((file) => {
    const lines = findWordingBranches(readFileSync(join(root, 'packages', file), 'utf8'))
    return lines.length > (EXCEPTIONS[file]?.[0] ?? 0) ? lines.map((line) => `${file}: ${line.trim()}`) : []
  })
  assert.deepEqual(
    found,
    [],
    `Add a reason to foundation/base/src/error-reasons.ts, and test it with hasReason:\n${found.join('\n')}`
  )
})
