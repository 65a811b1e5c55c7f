// A deployment fills a new count from a table that gets no further record. The count must survive a migration.
import assert from 'node:assert/strict'
import { type Flow, MIGRATION, OFTEN, scenario } from '../../packages/services/mirror/test/flow.ts'
import { type Application, deploy, last, numbers, put, serdes } from './applications.ts'

const SETTINGS = { ...MIGRATION, ...OFTEN }

const shop = (hasCount: boolean): Application => ({
  id: 'shop',
  build(builder) {
    const products = builder.table(numbers('products'), { store: 'products' })
    products.toStream().to(numbers('prices'))
    if (!hasCount) return
    products
      .groupBy((): [string, number] => ['all', 1], { name: 'all', ...serdes })
      .count({ store: 'counts' })
      .toStream()
      .to(numbers('counts'))
  }
})

async function copyFirstVersion(flow: Flow) {
  await flow.west.createTopics({ products: 1, prices: 1, counts: 1 })
  await put(flow.west, 'products', { tea: 1, cake: 2, jam: 3 })
  await deploy(flow.west, shop(false))
  const maker = await flow.start(SETTINGS)
  await flow.expectFindings([])
  return maker
}

async function expectCount({ east }: Flow): Promise<void> {
  await deploy(east, shop(true))
  assert.equal(await last(east, 'counts'), 3)
}

scenario('a store that is filled during mirroring is not filled again in the target', async (flow) => {
  const maker = await copyFirstVersion(flow)
  await deploy(flow.west, shop(true))
  await flow.expectFindings([])
  await maker.stop()
  await expectCount(flow)
})

scenario('the check reports a fill that the target does not know of, and its advice resolves that', async (flow) => {
  const maker = await copyFirstVersion(flow)
  const { admin } = flow.east
  const stale = (await admin.listConsumerGroupOffsets(['shop'])).get('shop')?.offsets.get('products-0') ?? assert.fail()
  await deploy(flow.west, shop(true))
  await flow.expectFindings([])

  // Java's MirrorMaker leaves this offset behind.
  const { topic, partition, offset, metadata } = stale
  await admin.alterConsumerGroupOffsets('shop', [{ topic, partition, offset, metadata: metadata ?? '' }])
  const { isReady, findings } = await flow.expectFindings(['FILL_NOT_SYNCED'])
  assert.equal(isReady, false)
  assert.match(findings[0].fix, /delete the group in the target/)
  await admin.deleteConsumerGroups(['shop'])
  await flow.expectFindings([])
  await maker.stop()
  await expectCount(flow)
})

scenario('a MirrorMaker that keeps running does not erase a fill that happened in the target', async (flow) => {
  const maker = await copyFirstVersion(flow)
  await expectCount(flow)
  await flow.east.sleep(2500)
  await maker.stop()
  await flow.start(SETTINGS)
  await flow.east.sleep(2500)
  await expectCount(flow)
})
