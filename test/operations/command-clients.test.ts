// The settings that commands give their producers and consumers, and how they drive them.
// Runs alone, because it replaces the clients.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { assertWholeOrStopped, type FakeCluster } from './fake/cluster.ts'
import { openCommands } from './fake/commands.ts'
import { createShop, refusing } from './fake/shop.ts'

const commands = openCommands({ file: 'client.id=file\nacks=1\nretries=7\ngroup.id=g\nvalue.serializer=Other' })
after(commands.close)

const CONSUME = 'kafka-console-consumer --topic orders'
const PRODUCE = 'kafka-console-producer --topic orders'
const PERF = 'kafka-producer-perf-test --topic orders --payload-monotonic --throughput -1 --num-records'
const RESET = 'auto.offset.reset'

function withConsumer(cluster: FakeCluster, methods: object): FakeCluster {
  const open = cluster.clients.openConsumer
  Object.assign(cluster.clients, { openConsumer: () => Object.assign(open(), { subscribe() {} }, methods) })
  return cluster
}

for (const [line, expected] of Object.entries({
  [PRODUCE]: { acks: '-1', retries: '3' },
  [`${PRODUCE} --command-config file --command-property retries=8`]: {
    acks: '1',
    retries: '8',
    'value.serializer': undefined
  },
  [`${PRODUCE} --command-config file --request-required-acks 0 --message-send-max-retries 9 --max-block-ms 4 --compression-codec`]:
    { acks: '0', retries: '9', 'max.block.ms': '4', 'compression.type': 'gzip', 'client.id': 'file' },
  [`${CONSUME} --command-config file --isolation-level read_committed`]: {
    'group.id': 'g',
    'enable.auto.commit': undefined,
    'isolation.level': 'read_committed',
    [RESET]: 'latest'
  },
  [`${CONSUME} --from-beginning`]: { [RESET]: 'earliest', 'enable.auto.commit': 'false' },
  [`${CONSUME} --from-beginning --command-property ${RESET}=earliest`]: { [RESET]: 'earliest' },
  [`${CONSUME} --command-property ${RESET}=none`]: { [RESET]: 'none' },
  'kafka-console-share-consumer --topic orders --command-config file': {
    'group.id': 'g',
    'share.acknowledgement.mode': 'explicit'
  },
  'kafka-verifiable-producer --topic orders --max-messages 1': { acks: '-1', retries: '0' },
  'kafka-verifiable-consumer --topic orders --group-id g --group-instance-id i': {
    'enable.auto.commit': 'false',
    'group.instance.id': 'i',
    [RESET]: 'earliest'
  },
  'odradek produce orders --command-config file -X retries=8 --acks all -z lz4': {
    acks: 'all',
    retries: '8',
    'compression.type': 'lz4',
    'client.id': 'file'
  },
  'odradek consume orders -g g': {
    'allow.auto.create.topics': false,
    'group.id': 'g',
    'enable.auto.commit': undefined,
    [RESET]: 'latest'
  },
  'odradek consume orders -g g --from-beginning': { [RESET]: 'earliest' },
  'odradek consume orders -g g --offset start': { [RESET]: 'earliest' },
  [`odradek consume orders -g g -X ${RESET}=earliest`]: { [RESET]: 'earliest' },
  [`odradek consume orders -g g -X ${RESET}=earliest --offset end`]: { [RESET]: 'latest' }
}))
  test(`options override settings, and settings override defaults: ${line}`, async () => {
    const { settings } = await commands.run(line, withConsumer(createShop(refusing('poll')), {}))
    assert.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, settings[0][name]])), expected)
  })

test('options of which one would be ignored create no client', async () => {
  for (const line of [
    ...[
      '--include a',
      '--offset 1',
      '--partition 0 --group g',
      '--partition 0 --offset 1 --from-beginning',
      '--partition 0 --offset x',
      '--group other --command-config file',
      `--from-beginning --command-property ${RESET}=latest`
    ].map((rest) => `${CONSUME} ${rest}`),
    'kafka-console-consumer --include a --partition 0',
    `${PRODUCE} --line-reader Other`,
    ...[
      '0',
      '1 --warmup-records 1',
      '1 --record-key-range 2',
      '1 --key-distribution range',
      '1 --command-property a='
    ].map((rest) => `${PERF} ${rest}`),
    ...['-g g -e', '-f %o -o json', '--registry a'].map((rest) => `odradek consume orders ${rest}`),
    ...['--key-field a', '-i json --key-field a', '-i csv -K :', '-i objects -K :', '--subject a'].map(
      (rest) => `odradek produce orders ${rest}`
    )
  ]) {
    const { isSuccess, settings } = await commands.run(line, createShop(refusing('poll')))
    assert.deepEqual([isSuccess, settings], [false, []], line)
  }
})

test('a line of JSON keeps its time, key and headers', async (t) => {
  const cluster = createShop()
  const { mock } = t.mock.method(cluster.clients.producer, 'send')
  const record = { key: 'k', value: 'v', timestamp: 1_790_000_000_000, headers: { a: '1' } }
  await commands.run(`odradek produce orders -i json -k other -H b=2 < ${JSON.stringify(record)}`, cluster)
  assert.deepEqual(cluster.writes, ['send orders-* k=v a:1 b:2'])
  assertFields(mock.calls[0].arguments[1], { timestamp: record.timestamp })
})

test('a consumer that stops at the end prints no record that came after its start', async () => {
  const cluster = createShop()
  const drained = async () => cluster.find('dead-0').records.push({ value: 'late' }) > 0
  assert.equal(
    (await commands.run('odradek consume dead -e -f %o --from-beginning', cluster, { drained })).text,
    '0 012'
  )
})

test('an empty poll ends a console consumer only with a timeout, and a cluster without an address fails it', async () => {
  for (const [rest, output] of [
    [' --timeout-ms 0', /^0.*TimeoutException/s],
    ['', /^1.*NoResolvableBootstrap/s]
  ] as const) {
    const polls = [Object.assign([], { isEmpty: true })]
    const poll = async () => polls.pop() ?? Promise.reject({ code: 'NO_RESOLVABLE_BOOTSTRAP' })
    assert.match((await commands.run(CONSUME + rest, withConsumer(createShop(), { poll }))).text, output)
  }
})

test('the test of a producer commits each of its transactions, also the last one, before it goes on', async (t) => {
  t.mock.timers.enable({ apis: ['Date'] })
  const attempt = (refusedAt: number) => {
    const cluster = Object.assign(createShop(), { refusedAt })
    const note = (name: string) => () => cluster.call(name, () => cluster.write(name))
    Object.assign(cluster.clients.producer, {
      initTransactions: note('init'),
      beginTransaction: () => cluster.write('begin'),
      send: () => [cluster.write('send'), t.mock.timers.tick(10)],
      commitTransaction: note('commit'),
      flush: note('flush'),
      close: note('close')
    })
    return commands.run(`${PERF} 3 --transaction-duration-ms 10`, cluster)
  }
  await assertWholeOrStopped(attempt, 'init begin send send commit begin send commit flush close'.split(' '), {
    cleanUp: /close/
  })
  assert.match(String((await attempt(-1)).settings[0]['transactional.id']), /^performance-producer-/)
})

test('the test of latency fails unless it reads back exactly the record that it has sent', async () => {
  const line =
    'kafka-e2e-latency --topic orders --num-records 1 --producer-acks all --record-size 0 --record-key-size 0 --num-headers 1 --record-header-key-size 0 --record-header-size -1'
  const sent = { rawKey: Buffer.of(), rawValue: Buffer.of(), headers: [{ key: '', value: null }] }
  const changes = [
    { rawKey: null },
    { rawKey: Buffer.of(1) },
    { rawValue: Buffer.of(1) },
    ...[[], [{ key: 'a', value: null }], [{ key: '', value: 'a' }]].map((headers) => ({ headers }))
  ]
  for (const [at, read] of [[sent], [], [sent, sent], ...changes.map((change) => [{ ...sent, ...change }])].entries()) {
    const cluster = withConsumer(createShop(), {
      poll: async () => Object.assign(read, { count: read.length }),
      async commitSync() {}
    })
    const { isSuccess, text } = await commands.run(line, cluster)
    assert.deepEqual([isSuccess, cluster.writes.length, cluster.consumers.size], [at === 0, 1, 0], text)
  }
})

test('a verifiable producer has all results before it closes and sums up, also after an interrupt', async () => {
  for (const [count, expected] of [
    [2, /^0.*"sent":2,"acked":2/s],
    [9, /^130.*"sent":3,"acked":3/s]
  ] as const) {
    const [cluster, user] = [createShop(), new AbortController()]
    const note = (name: string) => () =>
      cluster.call(name, () => cluster.write(`${name} beside ${cluster.pendingCalls}`))
    const ready = () => cluster.call('ready', () => cluster.writes.length === 3 && user.abort())
    Object.assign(cluster.clients.producer, { isFull: true, ready, flush: note('flush'), close: note('close') })
    const { text } = await commands.run(`kafka-verifiable-producer --topic orders --max-messages ${count}`, cluster, {
      signal: user.signal
    })
    assert.match(text, expected)
    assert.deepEqual(
      cluster.writes.filter((line) => !line.startsWith('send')),
      [...(count === 2 ? ['flush beside 0'] : []), 'close beside 0']
    )
  }
})

test('an interrupt ends the wait of a command for a topic or for records', async () => {
  for (const line of [
    `${PRODUCE} < a\n`,
    'kafka-verifiable-consumer --topic orders --group-id g',
    'kafka-console-share-consumer --topic orders',
    'odradek consume orders'
  ]) {
    const user = new AbortController()
    let isEnded = false
    const wait = async (...args: { signal?: AbortSignal }[]) => {
      user.abort()
      isEnded = args.at(-1)?.signal?.aborted === true
      throw user.signal.reason
    }
    const cluster = withConsumer(createShop(), { poll: wait })
    Object.assign(cluster.clients.producer, { partitionsFor: wait })
    const { text } = await commands.run(line, cluster, { signal: user.signal })
    assert.deepEqual([isEnded, cluster.consumers.size], [true, 0], line)
    assert.match(text, line.startsWith('odradek') ? /^0 $/ : /^130(?!.*ERROR)/s, line)
  }
})

test('a producer fails when its input breaks, or its cluster has no address', async () => {
  const input = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new Error('EIO')) }) }
  await assert.rejects(commands.run('odradek produce orders', createShop(), { input }), /EIO/)
  const cluster = createShop()
  Object.assign(cluster.clients.producer, { partitionsFor: () => Promise.reject({ code: 'NO_RESOLVABLE_BOOTSTRAP' }) })
  assert.match((await commands.run(`${PRODUCE} < a\n`, cluster)).text, /^1/)
})

test('a long number in a header keeps its digits beside a text, and a blank line of JSON is no record', async () => {
  const long = '9007199254740993'
  for (const headers of [`{"a":"x","b":${long}}`, `[{"key":"a","value":"x"},{"key":"b","value":${long}}]`]) {
    const { cluster } = await commands.run(
      `odradek produce orders -i json < \n{"value":"v","headers":${headers}}`,
      createShop()
    )
    assert.deepEqual(cluster.writes, [`send orders-* null=v a:x b:${long}`])
  }
})
