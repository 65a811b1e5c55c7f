// Daily tasks in a real browser, with their clicks counted, and every page under an accessibility checker.
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Browser, program } from '@odradek/testkit/browser'
import { startConsole } from '@odradek/testkit/console'
import { type EmbeddedKafka, Kafka, startKafka } from 'odradek'
import { shopPages, startShop } from './support/shop.ts'

describe('tasks in the console', {
  skip: program === undefined && 'no Chromium is installed',
  timeout: 600_000
}, () => {
  const profile = mkdtempSync(join(tmpdir(), 'odradek-browser-'))
  let kafka: EmbeddedKafka
  let client: Kafka
  let shop: AsyncDisposable
  let shown: Awaited<ReturnType<typeof startConsole>>
  let browser: Browser
  let clicks = 0
  before(async () => {
    kafka = await startKafka({ topics: [{ name: 'million', partitions: 6 }, 'mail'] })
    client = new Kafka({ brokers: kafka.bootstrapServers })
    shop = await startShop(kafka.bootstrapServers)
    shown = await startConsole(client)
    browser = await Browser.open(profile)
    await browser.call('Emulation.setDeviceMetricsOverride', {
      width: 1400,
      height: 900,
      deviceScaleFactor: 1,
      mobile: false
    })
  })
  after(async () => {
    await browser?.close()
    for (const one of [shown, shop, client, kafka]) await one?.[Symbol.asyncDispose]()
    rmSync(profile, { recursive: true, force: true, maxRetries: 10 })
  })

  const begin = async (path: string) => {
    clicks = 0
    await browser.goTo(shown.url + path)
  }
  const sees = (text: string) =>
    browser.until(
      `document.readyState === 'complete' && document.querySelector('main').innerText.includes(${JSON.stringify(text)})`,
      4000
    )
  /** Clicks the first visible link or button with this text, and answers a question with yes, which is a click too. */
  async function click(text: string): Promise<void> {
    const target = `[...document.querySelectorAll('a, button')].find((one) => one.checkVisibility() && one.textContent.startsWith(${JSON.stringify(text)}))`
    // The page that the last click leaves may have such a link too, and a click on it is lost.
    await browser.until(`document.readyState === 'complete' && !window.isLeaving && ${target} !== undefined`)
    await browser.evaluate(
      'navigation.onnavigate = ({ destination }) => void (window.isLeaving ||= !destination.sameDocument)'
    )
    clicks += Number(await browser.evaluate(`{ let count = 1; confirm = () => ++count > 0; ${target}.click(); count }`))
  }
  async function type(selector: string, text: string, hasEnter = false): Promise<void> {
    await browser.until(`document.readyState === 'complete' && document.querySelector('${selector}') !== null`)
    await browser.evaluate(`document.querySelector('${selector}').focus()`)
    await browser.call('Input.insertText', { text })
    if (hasEnter)
      await browser.call('Input.dispatchKeyEvent', {
        type: 'keyDown',
        key: 'Enter',
        text: '\r',
        windowsVirtualKeyCode: 13
      })
  }
  const column = (index: number) =>
    `[...document.querySelectorAll('main tbody tr:not([hidden])')].map((row) => row.cells[${index}].textContent.trim()).join()`

  test('the oldest key among a million is found with two clicks', async () => {
    const producer = client.producer({ lingerMs: 20 })
    for (let start = 0; start < 1_000_000; start += 20_000)
      await producer.sendBatch(
        'million',
        Array.from({ length: 20_000 }, (_, at) => ({ key: `o-${start + at}`, value: '{"paid":true}' }))
      )
    await begin('/')
    await click('Topics')
    await click('million')
    await type('.reading [name=search]', 'key = o-1', true)
    await sees('1,000,000 records searched, up to the end')
    assert.deepEqual([await browser.evaluate(column(3)), clicks], ['o-1', 2])
  })

  test('a poison record is skipped with four clicks', async () => {
    await client.producer().sendBatch(
      'mail',
      ['poison', 'fine', 'fine', 'fine', 'fine'].map((value) => ({ value }))
    )
    await client.admin().alterConsumerGroupOffsets('mailer', [{ topic: 'mail', partition: 0, offset: 0 }])
    await begin('/')
    await click('mailer')
    await click('Find the reason')
    await sees('poison')
    await click('Skip it')
    await sees('4 records behind. No consumer')
    assert.equal(clicks, 4)
  })

  test('a dead letter topic is replayed with three clicks', async () => {
    await begin('/topics')
    await click('orders-dead')
    await click('Send all dead letters back')
    await click('Send 1 back')
    await sees('Sent back 1 dead letter to orders')
    assert.equal(clicks, 3)
  })

  test('twenty records fit a screen; one opens in place to a tree, whose field becomes a column', async () => {
    const value = `{"id":9007199254740993,"note":"<img src=x>","lines":${JSON.stringify(Array(200_000).fill({ n: 1 }))}}`
    await client.admin().createTopics([{ name: 'large', configs: { 'max.message.bytes': 4e6 } }])
    await client.producer({ maxRequestSize: 4e6 }).send('large', { value })
    await begin('/topics/large/records')
    await browser.evaluate("document.querySelector('button.open').click()")
    await sees('id: 9007199254740993')
    assert.deepEqual(
      await browser.evaluate(
        "[document.querySelectorAll('main :not(td i)').length < 200, document.querySelectorAll('main img').length]"
      ),
      [true, 0]
    )
    assert.ok((await shown.page('/topics/large/records/0/0')).length < 100_000)

    await begin('/topics/orders/records?from=oldest')
    assert.equal(
      await browser.evaluate("document.querySelector('#records').rows[20].getBoundingClientRect().bottom < 900"),
      true
    )
    await browser.evaluate("document.querySelector('button.open').click()")
    await click('as column')
    await browser.until(`/^(tea|thread|spool),/.test(${column(4)})`)
  })

  test('tables sort and filter as one types, with their state in the address', async () => {
    await begin('/topics')
    await click('Records')
    await browser.until(`${column(0)}.startsWith('million,')`)
    await type('[data-as-typed] [name=search]', 'ORD')
    await browser.until(`${column(0)} === 'orders,orders-dead' && location.search === '?search=ORD&sort=-records'`)

    await begin('/topics/orders/settings')
    await type('.filter', 'retention.bytes')
    await browser.evaluate("for (const _ of [1, 2]) document.querySelector('th button').click()")
    const address = String(await browser.evaluate('location.href'))
    assert.match(address, /\?filter=retention\.bytes&order=-Setting$/)
    await begin('/')
    await browser.goTo(address)
    assert.match(String(await browser.evaluate(column(0))), /^retention\.bytes.*,local\.retention\.bytes/s)
  })

  test('the keyboard jumps to a group', async () => {
    await begin('/')
    await browser.call('Input.dispatchKeyEvent', { type: 'keyDown', key: '/' })
    await type('dialog[open] input', 'billi', true)
    await browser.until("location.pathname === '/groups/billing'")
  })

  test('a chart shows its value under the pointer, and the overview renews itself', async () => {
    await begin('/')
    // One script does both, because the page may renew itself between two.
    const shownValue =
      await browser.evaluate(`document.querySelector('.plot svg').dispatchEvent(new PointerEvent('pointermove', { clientX: 5000 }))
      document.querySelector('.cursor').textContent`)
    assert.match(String(shownValue), /^\d\d:\d\d {2}[\d,.]+$/)
    await client.admin().alterConsumerGroupOffsets('latecomer', [{ topic: 'million', partition: 0, offset: 0 }])
    await sees('latecomer')
  })

  test('an accessibility checker finds nothing on any page, light or dark', async () => {
    const checker = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
    const found: string[] = []
    for (const [index, path] of Object.values(shopPages).entries()) {
      const value = index % 2 === 0 ? 'light' : 'dark'
      await browser.call('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] })
      await browser.goTo(shown.url + path)
      // A hidden page does not renew itself under the checker.
      await browser.evaluate("void Object.defineProperty(document, 'hidden', { value: true })")
      await browser.evaluate(checker)
      const violations =
        'axe.run().then(({ violations }) => violations.map(({ id, nodes }) => id + " " + nodes[0].html.slice(0, 120)))'
      found.push(...((await browser.evaluate(violations)) as string[]).map((text) => `${path} ${value}: ${text}`))
    }
    assert.deepEqual(found, [])
  })
})
