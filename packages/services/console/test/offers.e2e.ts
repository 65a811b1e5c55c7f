// What the pages offer in a real browser: no change in a read-only console, and one change for a double click.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Console } from '@odradek/console'
import { Router } from '@odradek/http'
import { clientsOf, schemaClients } from '@odradek/server/console'
import { Browser, program } from '@odradek/testkit/browser'
import { serveConsole, startConsole } from '@odradek/testkit/console'
import { Kafka, startKafka } from 'odradek'
import { pageRoutes } from '../src/pages/pages.ts'
import { shopPages, startShop } from './support/shop.ts'
import { startWorker } from './support/worker.ts'

/** The pages that exist only to prepare a change. */
const PREPARES =
  /^\/(new-\w+|balance|nodes\/(replicas|remove|balance|demote)|topics\/[^/]+\/send|groups\/[^/]+\/reset)$/
const visible = (selector: string, property: string) =>
  `[...document.querySelectorAll('${selector}')].filter((one) => one.checkVisibility()).map((one) => one.${property})`

describe('what the console offers', {
  skip: program === undefined && 'no Chromium is installed',
  timeout: 120_000
}, () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-browser-'))
  const started = new AsyncDisposableStack()
  let shown: Awaited<ReturnType<typeof startConsole>>
  let readOnlyUrl: string
  let browser: Browser
  before(async () => {
    const kafka = started.use(await startKafka({ schemaRegistry: true, topics: ['clicks'] }))
    const client = started.use(new Kafka({ brokers: kafka.bootstrapServers }))
    started.use(await startShop(kafka.bootstrapServers))
    await client.queue('mail').add('later', { id: 'a', delayMs: 3_600_000 })
    const worker = started.use(await startWorker(client, folder))
    const services = { ...schemaClients({ url: kafka.schemaRegistryUrl }), connectUrl: worker.url }
    shown = started.use(await startConsole(client, services))
    await shown.submit('/new-schema', { subject: 's', schema: '"int"', confirmed: 'true' })
    const sink = { 'connector.class': 'FileStreamSinkConnector', topics: 'orders', file: join(folder, 'out') }
    await shown.submit('/connectors', { name: 'c', ...sink })

    const server = await serveConsole(
      new Console({ clients: { ...clientsOf(client, {}), ...services }, isReadOnly: true })
    )
    started.defer(() => server.close())
    readOnlyUrl = server.url
    browser = started.adopt(await Browser.open(join(folder, 'profile')), (one) => one.close())
  })
  after(async () => {
    await started.disposeAsync()
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  })

  test('no page of a read-only console offers a change', async () => {
    const router = new Router(pageRoutes)
    const findPattern = (path: string) => router.find('GET', path.split('?')[0].split('/').slice(1))?.route.path
    const starts = [...Object.values(shopPages), '/queues/mail?state=delayed', '/access/user?principal=ann']
    const paths = starts.filter((path) => !PREPARES.test(path.split('?')[0]))
    const reached = new Set(paths.map(findPattern))

    // Each route that a visible link leads to is appended once.
    for (const path of paths) {
      await browser.goTo(readOnlyUrl + path)
      const controls =
        'form[method=post] :is(input, textarea, select, button), [form=selection], summary[title^=Change]'
      assert.deepEqual(await browser.evaluate(visible(controls, 'outerHTML')), [], path)

      const links = (await browser.evaluate(visible('a[href]', 'getAttribute("href")'))) as string[]
      const forms = (await browser.evaluate(visible('form:not([method])', 'action'))) as string[]
      for (const { pathname, search } of [...links, ...forms].map((url) => new URL(url, readOnlyUrl + path))) {
        assert.doesNotMatch(pathname, PREPARES, `${path} leads to ${pathname}`)
        const pattern = findPattern(pathname)
        if (pattern !== undefined && !reached.has(pattern)) paths.push(pathname + search)
        reached.add(pattern)
      }
    }

    const others = pageRoutes.filter(
      ({ method, path }) => method === 'GET' && !PREPARES.test(path) && !reached.has(path)
    )
    assert.deepEqual(
      others.map(({ path }) => path).filter((path) => !/task$|status$|tickets/.test(path)),
      []
    )
  })

  test('a form stays busy until the next page has loaded, so a second click sends nothing', async () => {
    await browser.goTo(`${shown.url}/topics/clicks/send`)
    // The page tries again as soon as it has begun to leave.
    await browser.evaluate(`{
      const button = document.querySelector('form[method=post] button')
      const original = fetch
      window.fetch = (...given) => ((sessionStorage.sent = Number(sessionStorage.sent ?? 0) + 1), original(...given))
      navigation.addEventListener('navigate', () => setTimeout(() => button.click()), { once: true })
      button.click()
    }`)
    await browser.until(`location.pathname.includes('/records/')`)
    assert.equal(await browser.evaluate('sessionStorage.sent'), '1')
  })
})
