// Planted bugs of the connectors for files, Elasticsearch, S3 and HTTP, which the quick tests of their package must find.
import type { Mutant } from './mutant.ts'

const bug =
  (test: string, file: string) =>
  (name: string, find: string, replace: string): Mutant => ({
    name,
    breaks: 'R2',
    file: `packages/connectors/src/${file}.ts`,
    edits: [[find, replace]],
    tests: [`packages/connectors/test/${test}.test.ts`]
  })
const search = (file: string) => bug('elasticsearch', `elasticsearch/${file}`)
const s3 = (file: string) => bug('s3', `s3/${file}`)
const http = bug('http', 'http/sink')
const registry = (file: string) => bug('converters/converters', `converters/${file}`)
const retries = bug('http', 'retries')

export const connectorMutants: readonly Mutant[] = [
  {
    name: 'offsets of the file sink are committed without a sync',
    breaks: 'R2',
    file: 'packages/connectors/src/file/sink.ts',
    edits: [["(path === '/dev/null' ? undefined : file.sync())", 'undefined']],
    tests: ['packages/connectors/test/file.test.ts']
  },
  {
    name: 'a partly written delivery stays in the file',
    breaks: 'R2',
    file: 'packages/connectors/src/file/sink.ts',
    edits: [['    await file.truncate(size)\n', '']],
    tests: ['packages/connectors/test/file.test.ts']
  },
  {
    name: 'a line end that two reads divide gives an empty line',
    breaks: 'R2',
    file: 'packages/connectors/src/file/source.ts',
    edits: [[' || (at === carriage && at + 1 === bytes.length)', '']],
    tests: ['packages/connectors/test/file.test.ts']
  },
  {
    name: 'every certificate is accepted',
    breaks: '–',
    file: 'packages/connectors/src/http-client.ts',
    edits: [['trustsAll ? {', 'true ? {']],
    tests: ['packages/connectors/test/http.test.ts']
  },
  {
    name: 'messages show the whole URL',
    breaks: '–',
    file: 'packages/connectors/src/http-client.ts',
    edits: [['return new URL(url).host', 'return url']],
    tests: ['packages/connectors/test/http.test.ts']
  },
  search('sink')(
    'topic.index.map divides the documents of a running connector',
    'const index = isBegun &&',
    'const index = false &&'
  ),
  bug('postgres-sink', 'postgres/sink/sink-dialect')(
    'quotes become a part of the name of a table',
    'own.some((part) => QUOTED.test(part))',
    'false'
  ),
  bug('s3', 'sink-class')('an ignored endpoint is accepted', '!isStored && meant !== undefined', 'false'),
  bug('converters/converters', 'converters/framing')(
    'a global id is written without its header',
    'headers?.push(...added)',
    ''
  ),
  search('outcomes')(
    'an unknown error of Elasticsearch skips its record',
    "? 'malformed' : 'fatal'",
    "? 'malformed' : 'malformed'"
  ),
  search('outcomes')('an index at its limit of fields skips records', 'limit of total fields|', ''),
  search('operations')(
    'documents without keys are never replaced',
    "const isVersioned = strategy === 'record.key' && ",
    'const isVersioned = '
  ),
  search('conflicts')(
    'documents of an earlier topic are never replaced',
    'version < endOffset ? version : -1',
    'version'
  ),
  search('conflicts')('a repeated record makes its document older', 'version < endOffset ? version : -1', '-1'),
  search('sink')(
    'the offset of a record that lost a conflict is committed',
    'return this.#conflicts.get(topicPartitionKey(partition))?.heldFrom',
    'return undefined'
  ),
  search('sink')(
    'documents that a busy server refuses are dropped',
    'if (obstacle !== undefined) throw',
    'if (false) throw'
  ),
  search('servers')('the mapping of an index is overwritten', '.some(hasOwnFields)', '.some(() => false)'),
  s3('sink')(
    'records whose offsets go back are taken for a retry',
    'if (!this.#handled.has(record))',
    'if (record.offset >= targets[i].nextOffset)'
  ),
  s3('sink')('a retry collects its records again', 'this.#handled.add(record)', 'void record'),
  s3('partition-files')(
    'the offset of a record in no file is committed',
    'this.heldFrom ??= entry.offset',
    'this.heldFrom = entry.offset'
  ),
  s3('partition-files')(
    'a file of an earlier topic counts as stored',
    'found.firstTimestamp === first.timestamp && ',
    ''
  ),
  s3('partition-files')(
    'the keys of a crashed upload stay',
    'bucket.replace(objectKey(key), await file(rows), extent)',
    'bucket.create(objectKey(key), await file(rows), extent)'
  ),
  s3('bucket')('a late upload replaces a file', "'if-none-match': '*'", "'x-unused': '*'"),
  s3('compatibility')(
    'BACKWARD drops the fields of a newer schema',
    "compatibility === 'FORWARD' ?",
    "compatibility !== 'NONE' ?"
  ),
  http('a redirect counts as a delivery', 'if (status < 300) {', 'if (status < 400) {'),
  http('a wrong content type skips every record', '[400, 409, 413, 422]', '[400, 409, 413, 415, 422]'),
  http(
    'a server that fails for all records gets them all skipped',
    '++this.#serverErrors >= SERVER_ERRORS_MAX',
    'false'
  ),
  bug('http-confluent', 'http/sink')(
    'records for different URLs share a request',
    '!isDeepStrictEqual(item.target, batch[0].target)',
    'false'
  ),
  bug('http-confluent', 'http/confluent')(
    "a record's header replaces the login",
    '{ ...recordHeaders(record), ...headers }',
    '{ ...headers, ...recordHeaders(record) }'
  ),
  bug('file', 'file/sink')(
    'values from Avro are written as JSON',
    '? javaText : formatValue',
    '? formatValue : formatValue'
  ),
  http('a refused new token is requested again and again', 'isFresh ? response :', 'false ? response :'),
  bug('http', 'http/oauth')('the token of a refusal is used', 'if (status >= 300) throw', 'if (false) throw'),
  search('servers')(
    'a short response confirms all documents',
    'items?.length !== operations.length',
    'items === undefined'
  ),
  search('sink')(
    'a divided request loses a document',
    'batch.slice(batch.length >> 1)',
    'batch.slice((batch.length + 1) >> 1)'
  ),
  s3('bucket')(
    'a refused lookup means that the file is missing',
    'response.status === 404) return undefined',
    'response.status >= 400) return undefined'
  ),
  s3('partition-files')('a file of another topic counts as stored', ' && (found.topic ?? topic) === topic', ''),
  s3('sink')(
    'a released partition is still uploaded',
    'this.#partitions.delete(topicPartitionKey(partition))',
    'void partition'
  ),
  registry('framing')('any first byte is accepted', ' || bytes[0] !== 0', ''),
  registry('converters')('topics with equal schemas share one subject', `const key = \`\${subject} `, 'const key = `'),
  retries('Retry-After is ignored', 'error.retryAfterMs ?? 0', '0'),
  retries('max.retries ends no retry', 'retries >= this.#retriesMax || ', '')
]
