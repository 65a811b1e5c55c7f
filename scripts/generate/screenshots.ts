// Takes the screenshots of the console's guide. With a folder it takes every page there, in both themes, wide and
// narrow.
//
//   node scripts/generate/screenshots.ts [FOLDER]
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka } from '@odradek/queue'
import { Browser } from '@odradek/testkit/browser'
import { startConsole } from '@odradek/testkit/console'
import { startKafka } from '../../packages/programs/odradek/src/index.ts'
import { ordersOf, shopPages, startShop } from '../../packages/services/console/test/support/shop.ts'

const inGuide = ['cluster-light-1100', 'records-dark-1100', 'rebalances-light-400', 'topology-dark-400']
const folder = process.argv[2] ?? join(import.meta.dirname, '../../docs/images')
mkdirSync(folder, { recursive: true })

await using kafka = await startKafka({ brokers: 3, topics: ['clicks'], logLevel: 'OFF' })
await using client = new Kafka({ brokers: kafka.bootstrapServers })
const admin = client.admin()
const producer = client.producer()
// The clock of the brokers runs fast, so that the charts show a quarter of an hour. The shop starts later, because its
// sessions would expire.
for (let minute = 1; minute <= 13; minute++) {
  await kafka.clock.advance(60_000)
  await producer.sendBatch('clicks', ordersOf(Math.round(3000 + 1500 * Math.sin(minute / 2))))
  await admin.alterConsumerGroupOffsets('statistics', [{ topic: 'clicks', partition: 0, offset: 2900 * minute }])
}
await kafka.clock.advance(60_000 - (kafka.clock.now() % 60_000))
await producer.sendBatch('clicks', ordersOf(100))
await using _ = await startShop(kafka.bootstrapServers)
await using shown = await startConsole(client, {}, { name: 'shop' })
using profile = mkdtempDisposableSync(join(tmpdir(), 'odradek-browser-'))
const browser = await Browser.open(profile.path)
try {
  for (const [page, path] of Object.entries(shopPages)) {
    await browser.goTo(`${shown.url}${path}`)
    await browser.until("performance.getEntriesByType('navigation')[0].responseStatus === 200", 1)
    if (page === 'records') {
      await browser.evaluate("document.querySelectorAll('button.open')[3].click()")
      await browser.until("document.querySelector('.tree') !== null")
    }
    for (const theme of ['light', 'dark'])
      for (const width of [1100, 400]) {
        const name = `${page}-${theme}-${width}`
        if (process.argv[2] === undefined && !inGuide.includes(name)) continue
        await browser.call('Emulation.setDeviceMetricsOverride', {
          width,
          height: 880,
          deviceScaleFactor: 1,
          mobile: true
        })
        await browser.call('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: theme }] })
        writeFileSync(join(folder, `${name}.png`), (await browser.call('Page.captureScreenshot')).data ?? '', 'base64')
      }
  }
} finally {
  await browser.close()
}
