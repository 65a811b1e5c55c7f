// node bench/simulation-speed.ts: the virtual time that `simulateKafka` covers in a second of CPU time. Three brokers
// replicate the records of a producer, which a consumer group reads. Each figure is one virtual minute of a new
// cluster, including its start. The first line shows how the speed grows while V8 compiles the brokers; the other lines
// are medians after that.
import assert from 'node:assert/strict'
import { type SimulatedFault, simulateKafka, string, topic } from '../packages/odradek/src/index.ts'

const SECONDS = 60
const WARMING_MINUTES = 6
const orders = topic('orders', { value: string() })

async function speedOf(recordsPerSecond: number, faults: readonly SimulatedFault[]): Promise<number> {
  const before = process.cpuUsage()
  let virtualMs = 0
  await simulateKafka({ topics: [orders], faults }, async ({ kafka, sleep, now }) => {
    const sinceMs = now()
    const count = recordsPerSecond * SECONDS
    const client = kafka()
    const producer = client.producer()
    const read = async (): Promise<void> => {
      let next = 0
      for await (const { value } of client.consumer({ groupId: 'audit', autoOffsetReset: 'earliest' }).stream(orders)) {
        assert.equal(value, String(next))
        if (++next === count) return
      }
    }
    const work: Promise<unknown>[] = [read()]
    for (let number = 0; number < count; number++) {
      work.push(producer.send(orders, { value: String(number) }))
      await sleep(1_000 / recordsPerSecond)
    }
    await Promise.all(work)
    virtualMs = now() - sinceMs
  })
  const { user, system } = process.cpuUsage(before)
  return Math.round(virtualMs / ((user + system) / 1_000))
}

async function medianOf(recordsPerSecond: number, faults: readonly SimulatedFault[]): Promise<number> {
  const speeds: number[] = []
  while (speeds.length < 3) speeds.push(await speedOf(recordsPerSecond, faults))
  return speeds.sort((a, b) => a - b)[1]
}

const ALL: readonly SimulatedFault[] = ['kill', 'pause', 'partition', 'slow', 'reset']
const warming = [await speedOf(100, ALL)]
while (warming.length < WARMING_MINUTES) warming.push(await speedOf(100, []))
console.log(`the first minutes, at 100 records a second: ${warming.join(', ')} times real time`)
for (const recordsPerSecond of [100, 50, 10]) {
  const calm = await medianOf(recordsPerSecond, [])
  const upset = await medianOf(recordsPerSecond, ALL)
  console.log(`${recordsPerSecond} records a second: ${calm} times real time, ${upset} times with faults`)
}
