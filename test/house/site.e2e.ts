// Builds the site, and uses it in Chromium. With SITE_IS_BUILT=1, it checks the existing dist/site.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Browser, program } from '@odradek/testkit/browser'

const root = join(import.meta.dirname, '../..')

/** One of a query's pages must be among its first three results. */
const QUERIES: Record<string, string[]> = {
  retry: ['queues/retries', 'client/retries'],
  'schema evolution': ['schemas/README', 'connect/iceberg-evolution'],
  'consumer lag': ['operate/manage/groups', 'operate/runbook'],
  tls: ['operate/secure/security'],
  upgrade: ['upgrading'],
  docker: ['operate/deploy/containers'],
  'helm chart': ['operate/deploy/kubernetes'],
  'restore deleted topic': ['operate/backup/backup'],
  'reset offsets': ['operate/manage/groups'],
  'delayed jobs': ['queues/schedules'],
  prometheus: ['operate/monitor/metrics'],
  'change data capture': ['connect/postgres'],
  'add a broker': ['operate/deploy/nodes'],
  'disk full': ['operate/runbook'],
  'unit test': ['testing/README'],
  'migrate from kafkajs': ['client/from-kafkajs'],
  acl: ['operate/secure/security'],
  'dead letter queue': ['client/retries'],
  'windowed join': ['streams/joins', 'streams/windows'],
  'message too large': ['operate/runbook'],
  'worker dies': ['queues/retries', 'concepts/guarantees']
}

async function search(browser: Browser, query: string): Promise<string[]> {
  const type = (text: string) =>
    browser.evaluate(`Object.assign(document.querySelector('#localsearch-input'), { value: ${JSON.stringify(text)} })
      .dispatchEvent(new Event('input'))`)
  await type('')
  await browser.until("!document.querySelector('.result, .no-results')")
  await type(query)
  await browser.until("!!document.querySelector('.result, .no-results')")
  const links = await browser.evaluate("[...document.querySelectorAll('a.result')].map((a) => a.pathname).join()")
  return String(links).split(',')
}

test('the site', { skip: program === undefined && 'no Chromium is installed', timeout: 900_000 }, async (t) => {
  if (process.env.SITE_IS_BUILT === undefined) execFileSync(process.execPath, [join(root, 'scripts/site/build.js')])
  const server = spawn(process.execPath, [join(root, 'scripts/site/serve.js')], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  t.after(() => server.kill())
  const [site] = /http\S+/.exec(String(await once(server.stdout, 'data'))) ?? []
  const profile = mkdtempSync(join(tmpdir(), 'odradek-site-'))
  const browser = await Browser.open(profile)
  t.after(async () => {
    await browser.close()
    rmSync(profile, { recursive: true, force: true, maxRetries: 10 })
  })

  await t.test('finds the right page for ordinary queries', async () => {
    await browser.goTo(`${site}index.html`)
    await browser.until(
      "document.querySelector('#local-search button').click(), !!document.querySelector('#localsearch-input')"
    )
    const missed: string[] = []
    for (const [query, pages] of Object.entries(QUERIES)) {
      const first = (await search(browser, query)).slice(0, 3)
      if (!pages.some((page) => first.includes(`/docs/${page}.html`))) missed.push(`${query}: ${first.join(' ')}`)
    }
    assert.deepEqual(missed, [])
  })

  await t.test('draws diagrams', async () => {
    await browser.goTo(`${site}docs/internals/raft.html`)
    await browser.until("document.querySelector('.diagram svg')?.textContent.includes('candidate')")
  })

  await t.test('scrolls code on a phone, without widening the page', async () => {
    const phone = { width: 390, height: 800, deviceScaleFactor: 1, mobile: true }
    await browser.call('Emulation.setDeviceMetricsOverride', phone)
    await browser.goTo(`${site}docs/queues/README.html`)
    assert.equal(await browser.evaluate('document.documentElement.scrollWidth'), phone.width)
    assert.ok(Number(await browser.evaluate("document.querySelector('.language-text pre').scrollWidth")) > phone.width)
  })

  await t.test('links to the API reference, and to a playground that runs', async () => {
    const follow = async (name: string) => {
      await browser.goTo(`${site}index.html`)
      await browser.evaluate(`document.querySelector('.VPNavBar a[href*=${name}]').click()`)
      await browser.until(`location.href.includes('${name}') && document.readyState === 'complete'`)
    }
    await follow('api')
    await browser.until("document.body.textContent.includes('odradek/streams')")
    await follow('playground')
    await browser.evaluate("document.querySelector('#run').click()")
    await browser.until("[...document.querySelectorAll('.output')].at(-1)?.textContent === '2 spool'")
  })
})
