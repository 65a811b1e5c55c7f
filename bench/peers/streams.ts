// The worker of the Streams rows, and the twin of StreamsLoad.java. Each round is a new application, which is measured
// from the end of its startup until it has committed the whole backlog and closed.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Order } from './orders.ts'
import { load, loadModule, serve, timeTurns } from './worker.ts'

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
const { brokers, records, guarantee: processingGuarantee, stateDir = '' } = load
const createSerdes = <T>() => ({ key: string(), value: json<T>() })
const merge = (left: Order, right: Order) => ({ id: left.id, cents: left.cents + right.cents, address: right.address })

/** `count` is called for each input record, or for each result of a join of tables. */
function buildTopology(workload: string, applicationId: string, count: () => void) {
  const builder = new StreamsBuilder()
  const read = (name: string) => builder.stream(topic(name, createSerdes<Order>())).peek(count)
  const readTable = (name: string) => builder.table(topic(name, createSerdes<Order>()), { store: name })
  const aggregate = (sizeMs: number) =>
    read('left')
      .groupByKey()
      .windowedBy(new TimeWindows(sizeMs, { graceMs: 60_000 }))
      .aggregate(
        (): Total => ({ count: 0, cents: 0 }),
        (_, { id, cents, address }, total) => ({
          count: total.count + 1,
          cents: total.cents + cents,
          last: id,
          address
        }),
        { store: 'totals', ...createSerdes<Total>() }
      )
  const flatten = (totals: ReturnType<typeof aggregate>) =>
    totals.toStream().selectKey(({ key, window }) => `${key}@${window.start}`)

  const output = topic(`${applicationId}.out`, createSerdes<object>())
  const workloads: Record<string, () => void> = {
    window: () => flatten(aggregate(HOUR_MS)).to(output),
    suppress: () => flatten(aggregate(300_000).suppress({ untilWindowCloses: true })).to(output),
    join: () =>
      read('left')
        .join(read('right'), merge, new JoinWindows(HOUR_MS, { graceMs: 0 }))
        .to(output),
    lookup: () => read('left').join(readTable('right'), merge).to(output),
    tables: () => readTable('left').join(readTable('right'), merge).toStream().peek(count).to(output),
    foreign: () =>
      readTable('left')
        .join(readTable('right'), (_, order) => order.customer, merge)
        .toStream()
        .peek(count)
        .to(output)
  }
  workloads[workload]()
  return builder.build()
}

await serve(async function* (workload, applicationId) {
  const finished = Promise.withResolvers<void>()
  let seen = 0
  const topology = buildTopology(workload, applicationId, () => {
    if (++seen === records) finished.resolve()
  })
  // A cache would hold the results of a join of tables until the next commit.
  const cache = ['tables', 'foreign'].includes(workload) ? { 'statestore.cache.max.bytes': 0 } : {}
  const streams = new KafkaStreams(topology, { applicationId, brokers, processingGuarantee, stateDir, ...cache })
  await streams.start()
  const readTurnMs = timeTurns(2)
  yield

  await finished.promise
  await streams.close()
  yield { count: records, turnMs: readTurnMs() }
  rmSync(join(stateDir, applicationId), { recursive: true, force: true })
})
