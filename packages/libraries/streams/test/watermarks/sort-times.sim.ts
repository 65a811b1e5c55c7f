// A task with a stream-time punctuator merges the upstream tasks, and keeps the order of each one's records.
import assert from 'node:assert/strict'
import type { StreamRecord } from '../../src/processor/record.ts'
import type { ProcessorContext } from '../../src/processor/types.ts'
import { type Program, text } from '../simulated.ts'
import { openTransaction, scenario, write } from './support.ts'

scenario('the results of a processor keep their order before a punctuator', async (cluster) => {
  await write(cluster, 'in', 0, [2000, 4000])
  await write(cluster, 'in', 1, [1000, 3000])
  const seen: unknown[] = []
  let count = 0
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .repartition({ partitions: 1 })
      .process(() => {
        let context: ProcessorContext<string, string>
        return {
          init(given: ProcessorContext<string, string>) {
            context = given
          },
          process: (record: StreamRecord<string, string>) => context.forward(record.withValue(String(++count)))
        }
      })
      .repartition({ ...text, partitions: 1 })
      .process(() => ({
        init: (context: ProcessorContext) => void context.schedule(1000, 'STREAM_TIME', () => {}),
        process: ({ value }) => void seen.push(value)
      }))
  await cluster.instance('a', program).start()
  await cluster.until(() => seen.length >= 4)
  assert.deepEqual(seen, ['1', '2', '3', '4'])
})

for (const repartitions of [1, 2])
  scenario(
    `each input partition keeps its order before a punctuator (repartitions: ${repartitions})`,
    async (cluster) => {
      const future = Math.floor(cluster.sim.node('client').world.clock.now()) + 60_000
      await write(cluster, 'in', 0, [1000, 4000, 3995, future, 2000, 7000])
      await write(cluster, 'in', 1, [3000, 5000, 1500, 6000])
      const seen: unknown[] = []
      const program: Program = (builder) => {
        let stream = builder.stream('in', text)
        for (let left = repartitions; left > 0; left--) stream = stream.repartition({ partitions: 1 })
        stream.process(() => ({
          init: (context: ProcessorContext) => void context.schedule(1000, 'STREAM_TIME', () => {}),
          process: ({ timestamp, headers }) => void seen.push(timestamp, ...headers)
        }))
      }
      await cluster.instance('a', program).start()
      await cluster.until(() => seen.length >= 10)
      assert.deepEqual(seen, [1000, 3000, 4000, 3995, future, 2000, 5000, 1500, 6000, 7000])
    }
  )

scenario('a record that is sent after a restart does not overtake the held ones of its partition', async (cluster) => {
  const blocking = await openTransaction(cluster, 1)
  const seen: number[] = []
  const program: Program = (builder) =>
    builder
      .stream('in', text)
      .repartition({ partitions: 1 })
      .process(() => ({
        init: (context: ProcessorContext) => void context.schedule(1000, 'STREAM_TIME', () => {}),
        process: ({ timestamp }) => void seen.push(timestamp)
      }))
  for (const timestamps of [[1000, 4000], [3000]]) {
    await using streams = cluster.instance('a', program)
    await streams.start()
    await write(cluster, 'in', 0, timestamps)
    await cluster.sleep(3000)
  }
  await blocking.commitTransaction()
  await cluster.instance('b', program).start()
  await cluster.until(() => seen.length >= 4)
  assert.deepEqual(seen, [500, 1000, 4000, 3000])
})
