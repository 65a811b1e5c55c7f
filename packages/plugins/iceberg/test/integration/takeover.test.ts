// The files that Apache's sink has announced in its control topic, and has not committed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeLong, encodeSized } from '@odradek/schema-registry/avro-model'
import { commitSnapshot } from '../../src/table/snapshots.ts'
import { ConflictError } from '../../src/table/table.ts'
import { adoptAnnouncedFiles } from '../../src/takeover.ts'
import { isCommit, VirtualLake } from './support/virtual-task.ts'

const TABLE = { namespace: ['db'], name: 't' }
const SUMMARY = 'kafka.connect.offsets.control-iceberg.connect-c'

/** An event of Apache's sink. Its Avro schema follows from the value, whose lists have one item. */
function controlEvent(event: object): Buffer {
  const data: Uint8Array[] = []
  const write = (value: unknown, name: string): unknown => {
    if (typeof value === 'string') return data.push(encodeSized(Buffer.from(value))) && 'string'
    if (Buffer.isBuffer(value)) return data.push(encodeSized(value)) && 'bytes'
    if (typeof value === 'number') return data.push(encodeLong(value)) && 'long'
    if (Array.isArray(value)) return { type: 'array', items: [1, value[0], 0].map((item) => write(item, name))[1] }
    return {
      type: 'record',
      name,
      fields: Object.entries(Object(value)).map(([name, item]) => ({ name, type: write(item, name) }))
    }
  }
  const schema = Buffer.from(JSON.stringify(write(event, 'event')))
  return Buffer.concat([Buffer.of(0xc2, 1, schema.length >> 8, schema.length), schema, ...data])
}

const event = (payload: object, group = 'connect-c') =>
  controlEvent({ group_id: group, payload: { commit_id: Buffer.of(1), table_reference: TABLE, ...payload } })
const files = (name: string, more = {}) => [
  { file_path: `s3://lake/${name}`, file_format: 'PARQUET', record_count: 1, file_size_in_bytes: 1, ...more }
]
const written = (name: string, more = {}) => event({ data_files: files(name), ...more })
const failing = (code: string) => ({ partitionsFor: () => Promise.reject({ code }) })

/** An empty table in a bucket with the files a, b and c. */
async function open() {
  const { lake, sink, write, warnings } = await new VirtualLake().open()
  await write({ value: { id: 0 } })
  for (const name of 'abc') lake.objects.set(`s3://lake/${name}`, Buffer.of(0))
  const adopt = async (events: (Buffer | null)[], calls: object = {}) => {
    let [position, consumers] = [0, 0]
    const source = { topic: 'control-iceberg', partition: 0 }
    // All events are in a transaction that is still open at the start, and aborted ones lie between them.
    const consumer = (isCommitted: boolean) => ({
      partitionsFor: async () => [source],
      endOffsets: () => ({ get: () => (isCommitted ? 0 : events.length) }),
      assign() {},
      pause() {},
      resume() {},
      position: () => position,
      poll: () =>
        [{ ...source, rawValue: isCommitted ? events[position] : written('aborted'), offset: position++ }].values(),
      [Symbol.asyncDispose]: () => consumers--,
      ...calls
    })
    const createConsumer = (settings: Record<string, string>) =>
      ++consumers && consumer(settings['isolation.level'] === 'read_committed')
    const adopting = adoptAnnouncedFiles({
      ...sink.environment,
      context: { ...sink.environment.context, createConsumer }
    } as never)
    await lake.complete(adopting).finally(() => assert.equal(consumers, 0))
    return (await lake.files()).map((file) => file.file_path.at(-1)).join('')
  }
  const commitAsApache = async (next: number, more = {}) =>
    commitSnapshot(await lake.table(), {
      branch: 'main',
      added: [],
      summary: { [SUMMARY]: `{"0":${next}}` },
      check: () => ({}),
      ...more
    })
  return { lake, warnings, adopt, commitAsApache, summary: () => lake.metadata.snapshots.at(-1)?.summary?.[SUMMARY] }
}

test('a file is adopted once, even when it is announced again or has left the table since', async () => {
  const { adopt, commitAsApache, summary } = await open()
  const events = [written('a'), written('a'), event({ delete_files: files('b', { content: 2 }) }), written('a')]
  assert.deepEqual([await adopt(events.slice(0, 2)), await adopt(events), summary()], ['a', 'ab', '{"0":4}'])
  await commitAsApache(0, { truncates: true })
  assert.deepEqual([await adopt(events), summary()], ['', '{"0":0}'])
})

test('files of another group or table, empty ones and those of a complete commit are left alone', async () => {
  const events = [
    null,
    Buffer.from('no event'),
    written('a'),
    event({ snapshot_id: 1, valid_through_ts: 1 }),
    event({ data_files: files('b') }, 'connect-c2'),
    event({ data_files: files('b', { record_count: 0 }) }),
    written('c', { table_reference: { ...TABLE, table_uuid: 'dropped' } }),
    written('c', { table_reference: { ...TABLE, name: 'missing' } })
  ]
  assert.equal(await (await open()).adopt(events), '')
})

test("the offsets in Apache's last snapshot determine which files of a partial or another commit are missing", async () => {
  for (const commit of [{}, { valid_through_ts: 1, commit_id: Buffer.of(2) }])
    for (const [next, expected] of [
      [1, ['b', '{"0":2}']],
      [9, ['', '{"0":9}']]
    ] as const) {
      const { adopt, commitAsApache, summary } = await open()
      for (const offset of [0, next]) await commitAsApache(offset)
      assert.deepEqual(
        [await adopt([written('a'), written('b'), event({ snapshot_id: 1, ...commit })]), summary()],
        expected
      )
    }
})

test('nothing is adopted unless that is known to be right', async () => {
  const { lake, adopt, commitAsApache } = await open()
  await assert.rejects(adopt([written('a'), written('x')]), /is gone with its rows/)
  await assert.rejects(adopt([written('a'), event({ snapshot_id: 1 })]), /have expired/)
  await assert.rejects(adopt([event({ data_files: files('a', { partition: { day: 1 } }) })]), /fits no partition spec/)
  await assert.rejects(adopt([Buffer.from('connect-c')]), /unknown format/)
  await assert.rejects(adopt([controlEvent({ groupId: 'connect-c' })]), /a sink before Apache's/)
  await assert.rejects(adopt([written('a')], { poll: () => [].values() }), {
    code: 'REQUEST_TIMED_OUT',
    retriable: true
  })
  await assert.rejects(adopt([], failing('REQUEST_TIMED_OUT')), { code: 'REQUEST_TIMED_OUT' })
  lake.before(isCommit, () => commitAsApache(1))
  await assert.rejects(adopt([written('a')]), ConflictError)
  assert.deepEqual([await lake.files(), lake.objects.has('s3://lake/a')], [[], true])
})

test("a control topic that is denied or missing matters only where Apache's sink has written last", async () => {
  const { adopt, commitAsApache, warnings } = await open()
  await adopt([], failing('TOPIC_AUTHORIZATION_FAILED'))
  await commitAsApache(1)
  await assert.rejects(adopt([], failing('TOPIC_AUTHORIZATION_FAILED')), /let the task's consumer read/)
  await adopt([], { partitionsFor: async () => [] })
  assert.match(warnings.join(), /^there is no topic control-iceberg/)
})

test('each partition of the control topic is read to its own end, and has its own offset', async () => {
  const { adopt, commitAsApache, summary } = await open()
  await commitAsApache(1)
  const [topic, logs] = ['control-iceberg', [['a'], ['b', 'c']]]
  let [partition, position] = [0, 0]
  const adopted = await adopt([], {
    partitionsFor: async () => logs.map((_, partition) => ({ partition })),
    endOffsets: () => new Map(logs.map((log, at) => [`${topic}-${at}`, log.length])),
    assign([assigned]: { partition: number }[]) {
      partition = assigned.partition
      position = 0
    },
    position: (_: unknown, { signal }: AbortController) => (signal.aborted ? Infinity : position),
    poll: ({ signal }: AbortController) =>
      !signal.aborted &&
      [{ topic, partition, rawValue: written(logs[partition][position]), offset: position++ }].values()
  })
  assert.deepEqual([adopted, summary()], ['bc', '{"0":1,"1":2}'])
})

test('a complete commit to another table says nothing about the files of this one', async () => {
  const commit = event({ snapshot_id: 1, valid_through_ts: 1, table_reference: { ...TABLE, name: 'u' } })
  assert.equal(await (await open()).adopt([written('a'), commit]), 'a')
})

test('a control topic that a lagging broker does not know yet is awaited if it has been used', async () => {
  const unknown = { code: 'UNKNOWN_TOPIC_OR_PARTITION' }
  for (const [evidence, expected] of [
    ['snapshot', 'a'],
    ['group', 'a'],
    ['none', ''],
    ['denied', '']
  ]) {
    const { adopt, commitAsApache } = await open()
    if (evidence === 'snapshot') await commitAsApache(0)
    let isKnown = false
    const adopted = await adopt([written('a')], {
      partitionsFor: async () => (isKnown ? [{ partition: 0 }] : []),
      async committed() {
        if (evidence === 'denied') return Promise.reject({ code: 'GROUP_AUTHORIZATION_FAILED' })
        return new Map([['control-iceberg-0', evidence === 'group' ? { offset: 0 } : undefined]])
      },
      async endOffsets() {
        isKnown = true
        return new Map([['control-iceberg-0', 1]])
      }
    })
    assert.deepEqual([adopted, isKnown], [expected, expected !== ''], evidence)
  }

  const { adopt, commitAsApache, warnings } = await open()
  await commitAsApache(0)
  await adopt([], { partitionsFor: async () => [], endOffsets: () => Promise.reject(unknown) })
  assert.match(warnings.join(), /^there is no topic control-iceberg/)
})
