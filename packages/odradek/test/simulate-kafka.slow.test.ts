import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulateKafkaOptions, simulateKafka, string, topic } from '../src/index.ts'

const orders = topic('orders', { value: string() })

test('a simulated cluster continues without its leader, takes no real time, and repeats exactly with the same seed', async () => {
  const run = async (): Promise<string[]> => {
    const seen: string[] = []
    await simulateKafka({ seeds: [7], topics: [orders] }, async ({ kafka, brokers, sleep, now }) => {
      const beganMs = now()
      const client = kafka()
      const admin = client.admin()
      await client.producer().send(orders, { value: 'before' })
      const leader = (await admin.describeTopics(['orders'])).get('orders')?.partitions[0].leader?.id
      brokers.find(({ id }) => id === leader)?.kill()
      const { offset } = await client.producer().send(orders, { value: 'after' })
      await sleep(60_000)
      seen.push(`${leader} ${offset} ${now() - beganMs}`)
    })
    return seen
  }
  const first = await run()
  assert.match(first[0], /^\d 1 6\d{4}$/)
  assert.deepEqual(await run(), first)
})

test('a failing seed is reported with its error', async () => {
  await assert.rejects(
    simulateKafka({ seeds: 3, brokers: 1 }, async ({ seed }) => assert.ok(seed < 2, 'the second is too much')),
    /Seed 2 failed \(`seeds: \[2\]` runs it again\): the second is too much/
  )
})

test('options with which a scenario would not run, or run without its faults, are refused', async () => {
  for (const options of [
    { seeds: 0 },
    { seeds: [] },
    { seeds: Number.NaN },
    { seeds: '30' },
    { brokers: 0 },
    { faults: ['kill', 'kil'] }
  ]) {
    const message = new RegExp(`^simulateKafka: ${Object.keys(options)[0]} must be`)
    await assert.rejects(
      simulateKafka(options as SimulateKafkaOptions, async () => assert.fail()),
      { code: 'CONFIG_INVALID', message }
    )
  }
})
