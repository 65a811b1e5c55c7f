// The options and commands that Kafka 4.4 added.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse } from '@odradek/protocol'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { readTopologyDescription } from '../../packages/libraries/client/src/admin/topology-description.ts'
import { Consumer } from '../../packages/libraries/client/src/consumer/consumer.ts'
import { startBroker, type TestBroker } from '../../packages/node/broker/test/support/test-broker.ts'
import { main as internalTopics } from '../../packages/programs/cli/src/commands/connect-internal-topics.ts'
import { main as cluster } from '../../packages/programs/cli/src/commands/kafka-cluster.ts'
import { main as producerPerf } from '../../packages/programs/cli/src/commands/kafka-producer-perf-test.ts'
import { main as shareGroups } from '../../packages/programs/cli/src/commands/kafka-share-groups.ts'
import { main as streamsGroups } from '../../packages/programs/cli/src/commands/kafka-streams-groups.ts'
import { main as verifiableConsumer } from '../../packages/programs/cli/src/commands/kafka-verifiable-consumer.ts'
import { main as verifiableShareConsumer } from '../../packages/programs/cli/src/commands/kafka-verifiable-share-consumer.ts'
import { topologyText } from '../../packages/programs/cli/src/groups/topology-text.ts'
import { memoryIo } from '../../packages/programs/cli/test/support/memory-io.ts'

let broker: TestBroker
let kafka: Kafka
before(async () => {
  const overrides = {
    'share.coordinator.state.topic.num.partitions': '1',
    'offsets.topic.num.partitions': '1',
    'group.initial.rebalance.delay.ms': '0',
    'group.streams.initial.rebalance.delay.ms': '0',
    'group.share.min.heartbeat.interval.ms': '100',
    'group.share.heartbeat.interval.ms': '100',
    'group.streams.min.heartbeat.interval.ms': '100',
    'group.streams.heartbeat.interval.ms': '100'
  }
  broker = await startBroker({ overrides })
  kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  await kafka.admin().createTopics([{ name: 'jobs', numPartitions: 1 }])
  await kafka.producer().sendBatch('jobs', [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
})
after(async () => {
  await kafka[Symbol.asyncDispose]()
  await broker[Symbol.asyncDispose]()
})

async function run(main: typeof cluster, line: string, cwd = '.') {
  const io = memoryIo({ cwd })
  const exitCode = await main([...line.split(' '), '--bootstrap-server', `127.0.0.1:${broker.port}`], io)
  return { exitCode, stdout: io.stdout(), stderr: io.stderr() }
}

test('a share group is reset to an offset or from a file, and its offsets are exported', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'share-reset-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const reset = (line: string) => run(shareGroups, `--reset-offsets --group workers ${line}`, folder)
  const current = async () => (await reset('--all-topics --to-current --dry-run --export')).stdout
  assert.match((await reset('--topic jobs --to-offset 2 --execute')).stdout, /workers +jobs +0 +2/)
  assert.equal(await current(), 'jobs,0,2\n\n')
  writeFileSync(join(folder, 'plan.csv'), 'jobs,0,1\n')
  await reset('--from-file plan.csv --execute')
  assert.equal(await current(), 'jobs,0,1\n\n')
  for (const line of ['--from-file plan.csv --topic jobs', '--topic jobs --to-offset 0 --to-latest'])
    assert.match((await reset(`${line} --execute`)).stderr, /can't be used with/)
})

test('kafka-cluster prints the API versions of each node', async () => {
  const { exitCode, stdout } = await run(cluster, 'api-versions')
  assert.equal(exitCode, 0)
  assert.match(
    stdout,
    /^\S+:\d+ \(id: 1 rack: null isFenced: false\) -> \(\n\tProduce\(0\): \d+ to \d+ \[usable: \d+\],\n/
  )
})

test('a streams group is described with its assignor, and without a stored topology --topology fails', async () => {
  const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['jobs'] }] }
  const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
  const request = { groupId: 'app', memberId: 'm', rebalanceTimeoutMs: 60_000, processId: 'p', topology, ...tasks }
  // Waits until the coordinator is loaded.
  await kafka.admin().listConsumerGroupOffsets(['app'])
  const client = await broker.connect()
  const { errorCode } = await client.call(StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, 0, request)
  client.close()
  assert.equal(errorCode, 0)
  const [group] = (await kafka.admin().describeStreamsGroups(['app'])).values()
  assert.deepEqual([group.assignorName, group.topologyDescriptionStatus], ['sticky', 'NOT_REQUESTED'])
  const { exitCode, stdout } = await run(streamsGroups, '--describe --group app --topology')
  assert.equal(exitCode, 1)
  assert.match(stdout, /No topology description is stored for streams group 'app'/)
})

test('a stored topology is printed with the predecessors of its nodes, and an unknown type of node is an error', () => {
  const node = (nodeType: number, name: string, more = {}) => ({
    nodeType,
    name,
    sourceTopics: [],
    sinkTopic: null,
    stores: [],
    successors: [],
    ...more
  })
  const source = node(1, 'in', { sourceTopics: ['b', 'a'], successors: ['count'] })
  const processor = node(2, 'count', { stores: ['counts'] })
  const read = (last: typeof source) =>
    readTopologyDescription({
      topologyDescriptionStatus: 3,
      topologyDescription: {
        subtopologies: [
          { subtopologyId: '0', nodes: [node(1, 'from', { sourceTopics: ['t'], successors: ['to'] }), last] }
        ],
        globalStores: [{ source, processor }]
      }
    })
  assert.match(String(read(node(9, 'to'))), /unknown type 9/)
  const described = read(node(3, 'to', { sinkTopic: 'out' }))
  assert.ok('topologyDescription' in described && described.topologyDescription !== undefined)
  assert.equal(
    topologyText(described.topologyDescription),
    `Topologies:
   Sub-topology: 0
    Source: from (topics: [t])
      --> to
    Sink: to (topic: out)
      <-- from

   Sub-topology: 1 for global store (will not generate tasks)
    Source: in (topics: [a, b])
      --> count
    Processor: count (stores: [counts])
      --> none
      <-- in

`
  )
})

const events = (stdout: string): Record<string, unknown>[] =>
  stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))

test('the performance test sends keys in turn or by its seed, and the verifiable consumer closes within its timeout', async (t) => {
  await kafka.admin().createTopics([{ name: 'keyed', numPartitions: 1 }])
  const send = (line: string) =>
    run(producerPerf, `--topic keyed --num-records 3 --throughput -1 --record-size 7 ${line}`)
  for (const [line, problem] of [
    ['--key-distribution range', /--record-key-range +is +required/],
    ['--record-key-range 2', /--key-distribution +must +be/],
    ['--key-distribution random --record-key-range 0', /should +be +greater/]
  ] as const)
    assert.match((await send(line)).stderr, problem)
  await send('--key-distribution none')
  await send('--key-distribution range --record-key-range 2')
  await send('--key-distribution random --record-key-range 1000 --random-seed -42')
  const close = t.mock.method(Consumer.prototype, 'close')
  const read = (timeoutMs: number) =>
    run(verifiableConsumer, `--topic keyed --group-id keys --max-messages 9 --verbose --close-timeout ${timeoutMs}`)
  assert.match((await read(-1)).stderr, /cannot +be +negative/)
  const records = events((await read(12_345)).stdout).filter(({ name }) => name === 'record_data')
  assert.deepEqual(
    records.map(({ key }) => key),
    [null, null, null, '0', '1', '0', '722', '718', '779']
  )
  assert.notEqual(records[6].value, records[0].value)
  assert.deepEqual(close.mock.calls[0].arguments, [{ timeoutMs: 12_345 }])
})

test('the verifiable share consumer acknowledges by its pattern', async () => {
  const consume = (line: string) =>
    run(
      verifiableShareConsumer,
      `--topic jobs --group-id pattern --offset-reset-strategy earliest --max-messages 4 ${line}`
    )
  assert.match((await consume('--ack-pattern accept')).stderr, /requires +--/)
  assert.match((await consume('--ack sync --ack-pattern renew')).stderr, /at +least +one/)
  const { exitCode, stdout } = await consume('--ack sync --ack-pattern accept,renew,reject')
  const types = events(stdout).flatMap(({ ackTypeCounts = {} }) =>
    Object.entries(ackTypeCounts as object).flatMap(([type, count]) => Array(count).fill(type))
  )
  assert.deepEqual([exitCode, types.sort()], [0, ['ACCEPT', 'REJECT', 'REJECT', 'RENEW']])
  assert.deepEqual(
    events(stdout)
      .slice(-2)
      .map(({ name }) => name),
    ['shutdown_complete', 'shutdown_requested']
  )
})

test("connect-internal-topics creates a worker's missing topics, and none with invalid settings", async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'internal-topics-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const create = async (more: string, file = 'worker.properties') => {
    const topics = ['offset', 'config', 'status'].map(
      (purpose) => `${purpose}.storage.topic=c-${purpose}\n${purpose}.storage.replication.factor=1`
    )
    const lines = [`bootstrap.servers=127.0.0.1:${broker.port}`, 'internal.topics.automatic.creation.enable=false']
    writeFileSync(join(cwd, 'worker.properties'), [...lines, ...topics, more].join('\n'))
    const io = memoryIo({ cwd })
    const exitCode = await internalTopics(['create', '--worker-config', file], io)
    return [exitCode, ...(io.stdout().match(/^(Created|Internal|Ignoring).*/gm) ?? [])]
  }
  assert.deepEqual([await create('', ' '), await create('', 'none')], [[1], [2]])
  assert.deepEqual(await create('status.storage.partitions=0'), [2])
  const settings = 'offset.storage.partitions=2\nconfig.storage.partitions=4\noffset.storage.segment.ms=77777'
  assert.deepEqual(await create(`${settings}\nstatus.storage.replication.factor=3`), [
    3,
    'Created internal topic: c-offset',
    "Ignoring 'config.storage.partitions=4' setting, since config topic partitions is always 1",
    'Created internal topic: c-config'
  ])
  assert.deepEqual(await create('status.storage.cleanup.policy=delete'), [
    0,
    'Internal topic already exists: c-offset',
    'Internal topic already exists: c-config',
    "Ignoring 'status.storage.cleanup.policy=delete' setting, since compaction is always used",
    'Created internal topic: c-status'
  ])
  const admin = kafka.admin()
  for (const [name, count] of [
    ['c-offset', 2],
    ['c-config', 1],
    ['c-status', 5]
  ] as const) {
    while (!(await admin.listTopics()).has(name)) await setImmediate()
    assert.equal((await admin.describeTopics([name])).get(name)?.partitions.length, count)
    const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name }])).values()
    assert.equal(entries.get('cleanup.policy')?.value, 'compact')
    assert.equal(entries.get('segment.ms')?.value === '77777', name === 'c-offset')
  }
})

test('an application runs without a rack-aware tag of its group, and warns once of each', {
  timeout: 60_000
}, async () => {
  const setTags = (value: string) =>
    kafka
      .admin()
      .incrementalAlterConfigs([
        { type: 'GROUP', name: 'tagged', ops: [{ name: 'streams.rack.aware.assignment.tags', value }] }
      ])
  const warnings: string[] = []
  const [ofHall, ofFloor] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const warn = (...parts: unknown[]): void => {
    const tag = /client\.tag\.(\w+)/.exec(JSON.stringify(parts))?.[1]
    if (tag === undefined) return
    warnings.push(tag)
    const warned = tag === 'hall' ? ofHall : ofFloor
    warned.resolve()
  }
  await setTags('zone,hall')
  const builder = new StreamsBuilder()
  builder.stream('jobs').foreach(() => {})
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'tagged',
    brokers: `127.0.0.1:${broker.port}`,
    groupProtocol: 'streams',
    clientTags: { zone: 'a' },
    logger: { warn }
  })
  await streams.start()
  await ofHall.promise
  await setTags('floor')
  await ofFloor.promise
  assert.deepEqual(warnings, ['hall', 'floor'])
})
