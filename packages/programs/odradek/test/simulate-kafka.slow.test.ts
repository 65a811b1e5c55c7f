import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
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

test("the seed reproduces a failure of the guide's month, if its handler is not idempotent", async () => {
  const guide = readFileSync(join(import.meta.dirname, '../../../../docs/testing/simulation.md'), 'utf8')
  const [, example] = /as `month.test.mts`:\n\n```ts\n(.*?)```/s.exec(guide) ?? assert.fail('the example is missing')
  const source = example
    .replace("import { test } from 'node:test'", 'export let run\nconst test = (_, body) => { run = body }')
    .replace("'odradek'", JSON.stringify(import.meta.resolve('../src/index.ts')))
    .replace('() =>\n  simulateKafka(\n    {', '(seeds) =>\n  simulateKafka(\n    { seeds,')
    .replace('length: 31', 'length: 7')
    .replace('if (!invoices.includes(day)) ', '')
    .replace('(invoices, days)', "(invoices, days, invoices + ' at ' + now())")
  using folder = mkdtempDisposableSync(join(tmpdir(), 'month-'))
  const file = join(folder.path, 'month.mts')
  writeFileSync(file, source)
  const { run } = await import(pathToFileURL(file).href)
  const failure = (seeds: number[]): Promise<string> => run(seeds).then(assert.fail, String)

  const first = await failure([3, 4])
  assert.match(first, /Seed 3 failed \(`seeds: \[3\]` runs it again\): 1,2,3,4,4,5,6,7 at \d+/)
  assert.match(await failure([4]), /1,2,3,3,4,5,6,7 at/)
  assert.equal(await failure([3]), first)
})
