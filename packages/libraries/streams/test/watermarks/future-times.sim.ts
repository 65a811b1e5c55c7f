// A record from the future, and what happens when the clock reaches it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { TimeWindows } from '../../src/dsl/windows.ts'
import { type Program, SimulatedCluster, text } from '../simulated.ts'

const MINUTE_MS = 60_000

interface Setup {
  readonly cluster: SimulatedCluster
  readonly program: Program
  /** The final counts, as `key second=count`. */
  readonly results: string[]
  /** Each record is a key and its seconds since the start. */
  write(...records: [string, number][]): Promise<unknown>
}

function scenario(name: string, run: (setup: Setup) => Promise<void>): void {
  for (const isRepartitioned of [false, true])
    test(`${name} (repartitioned: ${isRepartitioned})`, async () => {
      await simulate(CALM, async (sim) => {
        const cluster = await SimulatedCluster.start(sim, { in: 1 })
        const nowMs = sim.node('client').world.clock.now()
        const startMs = nowMs - (nowMs % 1000)
        const results: string[] = []
        const program: Program = (builder) => {
          const input = builder.stream('in', text)
          const stream = isRepartitioned ? input.repartition() : input
          stream
            .groupByKey()
            .windowedBy(new TimeWindows(1000, { graceMs: 0 }))
            .count()
            .suppress({ untilWindowCloses: true })
            .toStream()
            .foreach(
              ({ key, window }, count) => void results.push(`${key} ${(window.start - startMs) / 1000}=${count}`)
            )
        }
        const producer = cluster.kafka.producer()
        const write: Setup['write'] = (...records) =>
          producer.sendBatch(
            'in',
            records.map(([key, seconds]) => ({ key, value: 'v', timestamp: startMs + seconds * 1000 }))
          )
        await sim.complete(run({ cluster, program, results, write }))
      })
    })
}

scenario('it closes windows when the clock reaches it, and is counted in its own', async (setup) => {
  const { cluster, program, results, write } = setup
  await write(['a', -9], ['a', -5], ['fast', 12], ['a', -5])
  await cluster.instance('a', program).start()
  await cluster.sleep(5000)
  assert.deepEqual(results, ['a -9=1'])
  await cluster.sleep(10_000)
  assert.deepEqual(results, ['a -9=1', 'a -5=2'])
  await write(['a', 14])
  await cluster.sleep(2000)
  assert.deepEqual(results.slice(2), ['fast 12=1'])
})

scenario('it costs no state or backlog if its time passes while the application is stopped', async (setup) => {
  const { cluster, program, results, write } = setup
  await write(['a', -200], ['fast', 15], ['faster', 3000])
  const first = cluster.instance('a', program)
  await first.start()
  await cluster.sleep(3000)
  await first.close()

  await write(['a', -200], ['a', -100])
  await cluster.sleep(MINUTE_MS / 2)
  await cluster.instance('b', program).start()
  await cluster.sleep(5000)
  assert.deepEqual(results, ['a -200=2', 'a -100=1'])
})
