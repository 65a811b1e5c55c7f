// What the commands that produce and consume write, read and commit, also when they are refused or interrupted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  denying,
  JOBS,
  refusing,
  SILENT_FETCHES,
  TILL
} from '../../../packages/services/operations/test/support/setups.ts'
import { assertChanges, attempt, type Setup, Shop } from '../../../packages/services/operations/test/support/shop.ts'
import { useCommands } from './commands.ts'

const SETTINGS = 'client.id=file\nacks=1\nretries=0\ngroup.id=billing'
const command = useCommands({ file: `${SETTINGS}\nvalue.serializer=Other`, plain: SETTINGS })

const CONSUME = 'kafka-console-consumer --topic orders'
const SHARE = 'kafka-console-share-consumer --topic orders --group jobs'
const VERIFY = 'kafka-verifiable-consumer --topic orders --group-id billing --max-messages 3'
const PRODUCE = 'kafka-console-producer --topic orders'
const PERF = 'kafka-producer-perf-test --topic orders --payload-monotonic --throughput -1 --num-records'
const LATENCY = 'kafka-e2e-latency --topic orders --num-records 1 --producer-acks all --record-size 3'
const RESET = 'auto.offset.reset'
const WAIT = '--timeout-ms 3000'
const INTEGERS = '--formatter-property value.deserializer=org.apache.kafka.common.serialization.IntegerDeserializer'
const LONG = '9007199254740993'

const failingOnce =
  (): Setup =>
  ({ cluster }) =>
    cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS', times: 1 })
/** `jobs` stands before an integer, which a text follows. */
const AN_INTEGER: Setup = async (shop) => {
  await shop.send('orders', [{ value: Buffer.alloc(4) }, { value: 'no integer' }])
  await shop.admin.alterShareGroupOffsets('jobs', [{ topic: 'orders', partition: 0, offset: 10 }])
}

const CASES: [line: string, changes: string[], output: RegExp, ...setups: Setup[]][] = [
  // Options override settings, and settings override defaults.
  [`${PRODUCE} < a`, ['record orders-0 null=a'], /^0/, failingOnce()],
  [`${PRODUCE} --command-config file < a`, [], /Error when sending/, failingOnce()],
  [
    `${PRODUCE} --command-config file --command-property retries=8 < a`,
    ['record orders-0 null=a'],
    /^0/,
    failingOnce()
  ],
  [
    `${PRODUCE} --command-config file --message-send-max-retries 9 --compression-codec < a`,
    ['record orders-0 null=a'],
    /^0/,
    failingOnce()
  ],
  [
    'odradek produce orders --command-config plain -X retries=8 --acks all -z lz4 < a',
    ['record orders-0 null=a'],
    /^0/,
    failingOnce()
  ],
  ['kafka-verifiable-producer --topic orders --max-messages 1', [], /"sent":1,"acked":0/, failingOnce()],
  [`${CONSUME} --command-config file --max-messages 2`, ['offset billing orders-0 6'], /^0 v4\nv5\n/],
  [`${CONSUME} --partition 0 --offset 9 ${WAIT}`, [], /^0 v9\nopen\n.*TimeoutException/s, TILL],
  [`${CONSUME} --partition 0 --offset 9 --isolation-level read_committed ${WAIT}`, [], /^0 v9\n(?!open)/, TILL],
  [`${CONSUME} --partition 0 ${WAIT}`, [], /^0.*total of 0 messages/s],
  [`${CONSUME} --group new --from-beginning --max-messages 1`, ['group new', 'offset new orders-0 3'], /^0 v2\n/],
  [`${CONSUME} --group new --command-property ${RESET}=none ${WAIT}`, ['group new'], /NoOffsetForPartition/],
  ['odradek consume orders -f %o -n 1 -g billing', ['offset billing orders-0 5'], /^0 4$/],
  ...['--from-beginning', '--offset start', `-X ${RESET}=earliest`].map((start): [string, string[], RegExp] => [
    `odradek consume orders -f %o -n 1 -g new ${start}`,
    ['group new', 'offset new orders-0 3'],
    /^0 2$/
  ]),

  // A member commits or acknowledges only what it has printed.
  [`${SHARE} --max-messages 1`, ['offset jobs orders-0 5'], /^0 v4\n/, JOBS],
  [`${SHARE} --max-messages 1 --reject`, ['offset jobs orders-0 5'], /^0 v4\n/, JOBS],
  [`${SHARE} --max-messages 1 --release`, [], /^0 v4\n/, JOBS],
  [`${SHARE} --max-messages 1 --reject --release`, [], /^1/, JOBS],
  [`${SHARE} --max-messages 1`, [], /TopicAuthorization/, JOBS, denying('READ', 'TOPIC', 'orders')],
  [`${SHARE} --max-messages 2 ${INTEGERS}`, ['offset jobs orders-0 11'], /^1 0\n/, AN_INTEGER],
  [VERIFY, ['offset billing orders-0 7'], /^0/],
  [VERIFY, [], /"success":false/, refusing('OffsetCommit')],
  [VERIFY, [], /^(?!.*offsets_committed).*FencedInstanceId/s, refusing('OffsetCommit', 'FENCED_INSTANCE_ID')],

  // The lines before an invalid one are sent, and none after it.
  ['odradek produce orders -K : < a:1\nb\nc:3\n', ['record orders-0 a=1'], /^1/],
  [
    `${PRODUCE} --reader-property parse.key=true --reader-property key.separator=: < a:1\nb\nc:3\n`,
    ['record orders-0 a=1'],
    /^1/
  ],

  // A long number in a header keeps its digits beside a text, and a blank line of JSON is no record.
  ...[`{"a":"x","b":${LONG}}`, `[{"key":"a","value":"x"},{"key":"b","value":${LONG}}]`].map(
    (headers): [string, string[], RegExp] => [
      `odradek produce orders -i json < \n{"value":"v","headers":${headers}}`,
      [`record orders-0 null=v a:x b:${LONG}`],
      /^0/
    ]
  ),

  // The clock of the process stands still, so these end within a millisecond.
  ['kafka-verifiable-producer --topic orders --max-messages 0', [], /^0.*"avg_throughput":"NaN"/s],
  [
    'kafka-verifiable-producer --topic orders --max-messages 2',
    ['record orders-0 null=0', 'record orders-0 null=1'],
    /^0.*"sent":2,"acked":2.*"Infinity"/s
  ]
]

for (const [line, changes, output, ...setups] of CASES) {
  test(`makes ${changes.length} changes, and prints ${output}: ${line}`, async () => {
    const outcome = await attempt(command(line), setups)
    assertChanges(outcome, changes)
    assert.match(outcome.text, output)
  })
}

test('options of which one would be ignored send no request', async () => {
  const shop = await Shop.open()
  const requests = shop.cluster.inject('ApiVersions', {})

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
    const { isSuccess } = await shop.run(() => command(line)(shop))
    assert.equal(isSuccess, false, line)
    assert.equal(requests.count, 0, line)
  }
})

test('a share consumer that rejects what it cannot print leaves no record for the next one', async () => {
  const shop = await Shop.open([AN_INTEGER])

  const first = await shop.watch(command(`${SHARE} --max-messages 2 ${INTEGERS} --reject-message-on-error`))
  assert.match(first.text, /^0 0\n.*rejecting this message/s)
  const next = await shop.watch(command(`${SHARE} --timeout-ms 40000`))
  assert.match(next.text, /total of 0 messages/)
})

test('a line of JSON keeps its time, key and headers', async () => {
  const shop = await Shop.open()
  const record = { key: 'k', value: 'v', timestamp: 1_700_000_000_000, headers: { a: '1' } }

  const outcome = await shop.watch(
    command(`odradek produce orders -i json -k other -H b=2 < ${JSON.stringify(record)}`)
  )
  assertChanges(outcome, ['record orders-0 k=v a:1 b:2'])
  assert.equal((await shop.run(() => shop.cluster.read('orders'))).at(-1)?.timestamp, record.timestamp)
})

test('a consumer that stops at the end prints no record that came after its start', async () => {
  const late: Setup = (shop) => void shop.cluster.before('Fetch', () => shop.send('dead', [{ value: 'late' }]))

  const outcome = await attempt(command('odradek consume dead -e -f %o --from-beginning'), [late])
  assertChanges(outcome, ['record dead-0 null=late'])
  assert.equal(outcome.text, '0 012')
})

test('a consumer without a group commits nothing, and closes when its output is closed or the user interrupts', async () => {
  const shop = await Shop.open()

  for (const line of ['odradek consume orders -o value', `${CONSUME} --partition 0`]) {
    for (const isInterrupted of [false, true]) {
      const user = new AbortController()
      const drained = async () => {
        if (isInterrupted) user.abort()
        return isInterrupted
      }

      const outcome = await shop.watch(command(`${line} --from-beginning`, { drained, signal: user.signal }))
      assert.match(outcome.text, /^(0|130) v2\nv3\n(?!.*ERROR)/s)
      assertChanges(outcome, [])
      assert.equal(await shop.run(shop.operator.openConnections), 0)
    }
  }
})

test('an interrupt ends the wait of a command for a topic or for records', async () => {
  const shop = await Shop.open([JOBS, SILENT_FETCHES])
  const lines = [
    'kafka-console-producer --topic absent < a\n',
    VERIFY,
    'kafka-console-share-consumer --topic dead',
    'odradek consume orders'
  ]

  for (const line of lines) {
    const user = new AbortController()
    const startMs = shop.cluster.sim.nowMs
    shop.cluster.sim.at(2000, 'interrupt', () => user.abort())

    const { text } = await shop.run(() => command(line, { signal: user.signal })(shop))
    assert.match(text, line.startsWith('odradek') ? /^0 $/ : /^130(?!.*ERROR)/s, line)
    assert.ok(shop.cluster.sim.nowMs - startMs < 40_000, line)
  }
})

test('a producer delivers the lines that it has read when the user interrupts', async () => {
  const shop = await Shop.open()

  for (const line of ['odradek produce orders', PRODUCE]) {
    const user = new AbortController()
    async function* input() {
      yield Buffer.from('first\nsecond\n')
      user.abort()
      user.signal.throwIfAborted()
    }

    const outcome = await shop.watch(command(line, { input: input(), signal: user.signal }))
    assertChanges(outcome, ['record orders-0 null=first', 'record orders-0 null=second'])
    assert.equal(outcome.text, '130 ')
  }
})

test('a refused record ends an endless input, and is not counted as sent', async () => {
  const shop = await Shop.open()
  async function* input() {
    for (;;) {
      yield Buffer.from('line\n')
      await shop.cluster.sleep(1000)
    }
  }

  const outcome = await shop.watch(command('odradek produce orders', { input: input() }), 1)
  assertChanges(outcome, ['record orders-0 null=line'])
  assert.match(outcome.text, /^1 .*\n1 record sent, 1 failed\n$/)
})

test('a producer fails when its input breaks', async () => {
  const input = { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new Error('EIO')) }) }
  await assert.rejects(attempt(command('odradek produce orders', { input })), /EIO/)
})

test('a producer and a consumer fail when their cluster has no address', async () => {
  const shop = await Shop.open()
  shop.cluster.brokers[0] = 'nowhere:9092'

  for (const line of [`${PRODUCE} < a\n`, CONSUME]) {
    assert.match((await shop.run(() => command(line)(shop))).text, /^1/, line)
  }
})

test('the test of a producer commits its last transaction, or fails', async () => {
  const line = `${PERF} 2 --transaction-duration-ms 10`

  const whole = await attempt(command(line))
  assertChanges(whole, ['record orders-0 null=0', 'record orders-0 null=1'])
  assert.ok(whole.isSuccess, whole.text)

  const refused = await attempt(command(line), [refusing('EndTxn')])
  assert.match(refused.text, /^1.*policy/is)
})

test('the test of latency fails unless it reads back exactly the record that it has sent', async () => {
  const alone = await attempt(command(LATENCY))
  assert.ok(alone.isSuccess, alone.text)

  const stranger: Setup = (shop) => void shop.cluster.before('Produce', () => shop.send('orders', [{ value: 'other' }]))
  assert.equal((await attempt(command(LATENCY), [stranger])).isSuccess, false)
})
