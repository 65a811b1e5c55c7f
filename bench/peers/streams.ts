// The Streams rows of bench/peers.ts, and the twin of StreamsLoad.java. It prints "warm" after a third of the records,
// and "done" after the last commit. Then it waits to be killed, so that its CPU time can be read.
import { load, loadModule } from './meter.ts'
import type { Order } from './orders.ts'

const { json, string, topic } = loadModule<typeof import('odradek')>('odradek')
const { JoinWindows, KafkaStreams, StreamsBuilder, TimeWindows } =
  loadModule<typeof import('odradek/streams')>('odradek/streams')

interface Total {
  readonly count: number
  readonly cents: number
  readonly last?: string
  readonly address?: Order['address']
}

const HOUR_MS = 3_600_000
const { id: applicationId, brokers, records, stateDir } = load
const createSerdes = <T>() => ({ key: string(), value: json<T>() })
const warmRecords = Math.floor(records / 3)
const finished = Promise.withResolvers<void>()
let seen = 0

function count(): void {
  if (++seen === warmRecords) console.log('warm')
  if (seen === records) finished.resolve()
}

const builder = new StreamsBuilder()
const read = (name: string) => builder.stream(topic(name, createSerdes<Order>())).peek(count)
const output = topic(`${applicationId}.out`, createSerdes<object>())

if (load.row === 'window') {
  read('left')
    .groupByKey()
    .windowedBy(new TimeWindows(HOUR_MS, { graceMs: 60_000 }))
    .aggregate(
      (): Total => ({ count: 0, cents: 0 }),
      (_, { id, cents, address }, total) => ({ count: total.count + 1, cents: total.cents + cents, last: id, address }),
      { store: 'totals', ...createSerdes<Total>() }
    )
    .toStream()
    .selectKey(({ key, window }) => `${key}@${window.start}`)
    .to(output)
} else {
  const merge = (left: Order, right: Order) => ({
    id: left.id,
    cents: left.cents + right.cents,
    address: right.address
  })
  read('left')
    .join(read('right'), merge, new JoinWindows(HOUR_MS, { graceMs: 0 }))
    .to(output)
}

const processingGuarantee = 'exactly_once_v2'
const streams = new KafkaStreams(builder.build(), { applicationId, brokers, processingGuarantee, stateDir })
await streams.start()
await finished.promise
await streams.close()
console.log('done')
setTimeout(() => {}, 60_000)
