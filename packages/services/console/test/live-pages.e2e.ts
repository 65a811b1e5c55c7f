// Every page that refreshes itself shows its time, reports a refresh that fails or is slow, and recovers.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Console, type ConsoleRequest } from '@odradek/console'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { Browser, program } from '@odradek/testkit/browser'
import { serveConsole } from '@odradek/testkit/console'
import { partial } from '@odradek/testkit/partial'
import { startKafka } from 'odradek'
import { pageRoutes } from '../src/pages/pages.ts'
import { startWorker } from './support/worker.ts'

/** Lets the test fire the timers of the refresh: `due[7000]` starts one, and `due[5000]` finds it slow. */
const MANUAL_TIMERS = `{
  const schedule = setTimeout
  window.due = {}
  window.setTimeout = (run, ms) => (ms >= 5000 ? void (due[ms] = run) : schedule(run, ms))
}`
const NOTE = "document.querySelector('.stale .stale-note')?.textContent"
const options = { timeout: 120_000, skip: program === undefined && 'no Chromium is installed' }

test('a live page never shows an old state as the current one', options, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-browser-'))
  t.after(() => rmSync(folder, { recursive: true, force: true, maxRetries: 10 }))
  await using started = new AsyncDisposableStack()
  const kafka = started.use(await startKafka({ topics: ['orders'], logLevel: 'OFF' }))
  const client = started.use(new Kafka({ brokers: kafka.bootstrapServers }))
  const worker = started.use(await startWorker(client, folder))
  const shown = new Console({ clients: { ...clientsOf(client, {}), connectUrl: worker.url } })
  let answer = (request: ConsoleRequest) => shown.answer(request)
  const server = await serveConsole(partial<Console>({ answer: (request: ConsoleRequest) => answer(request) }))
  started.defer(() => server.close())
  const browser = started.adopt(await Browser.open(folder), (opened) => opened.close())
  await browser.call('Page.enable', {})
  await browser.call('Page.addScriptToEvaluateOnNewDocument', { source: MANUAL_TIMERS })

  await client.admin().alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
  const queue = client.queue<string, string>('mail', { partitions: 1, results: { retentionMs: 3_600_000 } })
  const ticket = await queue.submit('hello')
  const config = { name: 'lines', 'connector.class': 'FileStreamSource', topic: 'orders', file: join(folder, 'none') }
  await fetch(`${server.url}/connectors`, { method: 'POST', body: new URLSearchParams(config) })

  const params = { topic: 'orders', group: 'billing', queue: 'mail', name: 'lines', ticket: encodeURIComponent(ticket) }
  const live: string[] = []
  for (const { path } of pageRoutes.filter(({ method }) => method === 'GET')) {
    const url = `${server.url}${path.replace(/{(\w+)}/g, (_, name: keyof typeof params) => params[name] ?? '1')}?node=1`
    if ((await (await fetch(url)).text()).includes(' data-refresh')) live.push(url)
  }
  assert.ok(live.length >= 10, live.join())

  const refresh = () => browser.evaluate('void due[7000]()')
  const serve = answer
  for (const url of live) {
    await browser.goTo(url)
    await browser.until('window.due?.[7000] !== undefined')
    assert.equal(await browser.evaluate("document.querySelectorAll('[data-refresh] .as-of time').length"), 1, url)

    const released = Promise.withResolvers<void>()
    answer = (request) => released.promise.then(() => serve({ ...request, url: '/nowhere' }))
    await refresh()
    await browser.evaluate('void due[5000]()')
    assert.match(String(await browser.evaluate(NOTE)), /out of date. A refresh is taking long/, url)
    released.resolve()
    await browser.until(`${NOTE} === 'This page is out of date. There is nothing at /nowhere'`)

    answer = serve
    await refresh()
    await browser.until("document.querySelector('.stale, .stale-note') === null")
  }

  await t.test('the page of a job shows its result, although it is then no longer live', async () => {
    await browser.goTo(live.find((url) => url.includes('/tickets/')) ?? assert.fail())
    const stop = new AbortController()
    const working = queue.work(() => 'delivered', { signal: stop.signal })
    await queue.result(ticket)
    stop.abort()
    await working
    await refresh()
    await browser.until("/completed.*delivered/s.test(document.querySelector('main:not(.stale)')?.textContent)")
  })

  await t.test('a source without input is pointed out, and a stopped worker is reported', async () => {
    await browser.goTo(`${server.url}/connectors/lines`)
    const text = await browser.evaluate("document.querySelector('main').textContent")
    assert.match(String(text), /reports no record from it yet.*none exists on the worker/)
    worker.closeRest()
    await refresh()
    await browser.until(`${NOTE}?.includes('Kafka Connect does not respond') === true`)
  })
})
