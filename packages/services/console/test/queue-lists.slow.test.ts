// Every list of a queue has pages and a search, and its values and results can be read whole.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { startConsole } from '@odradek/testkit/console'
import { Kafka, startKafka } from 'odradek'

const broker = await startKafka()
const kafka = new Kafka({ brokers: broker.bootstrapServers, logger: { isEnabled: () => false, log: () => {} } })
const shown = await startConsole(kafka)
after(async () => {
  await shown[Symbol.asyncDispose]()
  await kafka.close()
  await broker.close()
})

const HOUR = 3_600_000
const users = (length: number) => Array.from({ length }, (_, at) => `user-${at}`)
const listValues = (page: string) =>
  Array.from(page.matchAll(/job-value"><span>&quot;(user-\d+)/g), ([, value]) => value)
const readDownload = (page: string) =>
  JSON.parse(Buffer.from(/;base64,([^"]*)"/.exec(page)?.[1] ?? '', 'base64').toString())

for (const state of ['waiting', 'delayed', 'failed', 'schedules']) {
  test(`the list "${state}" has pages, a search and complete values`, async () => {
    await using queue = kafka.queue<string>(state)
    const long = `user-149 ${'x'.repeat(5000)} <end>`
    const jobs = users(150).map((id, at) => ({ id, value: at === 149 ? long : id }))
    if (state === 'schedules')
      await Promise.all(jobs.map(({ id, value }) => queue.schedule(id, value, { everyMs: HOUR })))
    else
      await queue.addMany(jobs.map((job) => (state === 'delayed' ? { ...job, delayMs: HOUR } : { value: job.value })))
    if (state === 'failed') void queue.work(() => Promise.reject(new Error('no')), { attempts: 1, concurrency: 50 })
    const path = `/queues/${state}`
    const readPages = async () => {
      const first = await shown.page(`${path}?state=${state}`)
      const next = /href="[^"?]*([^"]*)">Next</.exec(first)?.[1] ?? assert.fail('There is no second page')
      return [first, await shown.page(`${path}${next.replaceAll('&amp;', '&')}`)]
    }

    await eventually(async () => assert.deepEqual((await readPages()).flatMap(listValues).sort(), users(150).sort()))
    assert.deepEqual(listValues(await shown.page(`${path}?state=${state}&search=USER-140+`)), ['user-140'])
    assert.match(await shown.page(`${path}?state=${state}&search=nobody`), /No \w+ matches/)

    for (const pages of [await readPages(), [await shown.page(`${path}?state=${state}&search=%3Cend`)]]) {
      const link = /href="([^"]*)">Show all/.exec(pages.join())?.[1].replaceAll('&amp;', '&')
      const page = await shown.page(`${path}${link}`)
      assert.match(page, /x{5000} &lt;end&gt;/)
      assert.equal(readDownload(page), long)
    }
  })
}

test('a delayed job beyond the longest list is found by its id or its group, and cancelled', async () => {
  await using queue = kafka.queue<string>('many')
  await queue.addMany(users(10_000).map((value) => ({ value, delayMs: HOUR })))
  await queue.add('user-10000', { id: 'last', group: 'small', delayMs: 2 * HOUR })

  for (const query of ['search=last', 'search=small', 'id=last', 'group=small']) {
    const found = await shown.page(`/queues/many?state=delayed&${query}`)
    assert.deepEqual(listValues(found), ['user-10000'], query)
    assert.match(found, /name="id" value="last"><input type="hidden" name="group" value="small"/)
    assert.equal(found.includes('Only the first 10,000 jobs were searched'), query.startsWith('search'))
  }
  assert.match(await shown.submit('/queues/many/cancel', { id: 'last', group: 'small' }), /jobCount=1/)
})

test('a search finds the jobs of a group', async () => {
  await using queue = kafka.queue<string>('tenants')
  await queue.addMany(users(4).map((value, at) => ({ value, group: at % 2 === 0 ? 'acme' : 'globex' })))

  assert.deepEqual(listValues(await shown.page('/queues/tenants?search=globex')), ['user-1', 'user-3'])
})

test("a finished job's result is opened by its ticket, and is complete", async () => {
  await using queue = kafka.queue<string, string>('exports', { results: {} })
  const result = `${'row,'.repeat(2000)}<url>`
  const ticket = await queue.submit('sales')
  void queue.work(() => result)
  await queue.result(ticket)

  assert.match(await shown.page('/queues/exports'), /<input name="ticket"/)
  const page = await shown.page(`/queues/exports?${new URLSearchParams({ ticket: ` ${ticket} ` })}`)
  assert.match(page, /(row,){2000}&lt;url&gt;/)
  assert.equal(readDownload(page), result)
})
