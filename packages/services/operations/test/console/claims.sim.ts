// Pages report what the cluster shows, and no more.
import assert from 'node:assert/strict'
import { Console } from '@odradek/console'
import { examineCluster, readRecords, skipRecord } from '@odradek/operations'
import { type Site, scenario } from '../support/site.ts'

const ONE = { brokers: 1, isCombined: true }
const THREE = { brokers: 3, isCombined: true }
const { signal } = new AbortController()

/** The text of a page, without its markup. */
async function read({ clients }: Site, url: string): Promise<string> {
  const request = { method: 'GET', url, body: '', headers: { host: 'localhost' }, signal }
  const { body } = await new Console({ clients }).answer(request)
  return String(body)
    .replace(/.*<main/s, '<')
    .replace(/(<[^>]*>|\s)+/g, ' ')
    .replaceAll('&#39;', "'")
}

const send = ({ clients }: Site, topic: string, partition: number, length: number) =>
  clients.producer.sendBatch(
    topic,
    Array.from({ length }, (_, index) => ({ partition, value: `v${index}` }))
  )

scenario('the overview reports a write outage, but not a reassignment', THREE, async (site) => {
  await site.create('moved', [1])
  await site.fill(1500, 'moved')
  await site.configure('moved', 'min.insync.replicas', 2)
  await site.configure('moved', 'leader.replication.throttled.replicas', '*')
  await site.configure(1, 'leader.replication.throttled.rate', 1)
  await site.clients.admin.alterPartitionReassignments([{ topic: 'moved', partition: 0, targetReplicas: [1, 2, 3] }])
  await site.pass(500)
  assert.deepEqual(site.isrs('moved'), [[1]])
  for (const url of ['/', '/checkup']) assert.doesNotMatch(await read(site, url), /are refused|out-of-sync/)
  assert.equal(
    (await site.clients.catalog.list()).summary.topics.find(({ name }) => name === 'moved')?.underReplicated,
    0
  )

  await site.create('pair', [1, 3])
  await site.configure('pair', 'min.insync.replicas', 2)
  await site.stop(3)
  assert.match(await read(site, '/'), /acks=all are refused there\. Start the missing brokers[^:]*pair-0/)
})

for (const survivor of [1, 2, 3]) {
  scenario(`the overview of broker ${survivor} alone reports the lost quorum in seconds`, THREE, async (site) => {
    const { clock } = site.clients.world
    await read(site, '/')
    for (const { id, node } of site.cluster.brokers) if (id !== survivor) node.kill()

    let page = ''
    for (let refreshes = 0; refreshes < 3; refreshes++) {
      const startMs = clock.monotonicMs()
      page = await read(site, '/')
      const tookMs = clock.monotonicMs() - startMs
      assert.ok(tookMs < 15_000, `refresh ${refreshes} took ${tookMs} ms`)
      await site.pass(7000)
    }
    assert.match(page, /1 \+ 2 down.*has lost its majority/)
  })
}

scenario('a partition without a committed offset is not reported as read', ONE, async (site) => {
  const { clients, kafka } = site
  await site.create('orders', [1], [1], [1])
  await send(site, 'orders', 0, 3)
  await send(site, 'orders', 1, 2)
  await clients.admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 1, offset: 2 }])
  const assertReported = async () => {
    assert.match(
      await read(site, '/groups/billing'),
      /no committed offset in orders-0, where up to 3 records.* orders 0 none 3 /
    )
    assert.match(await read(site, '/groups/billing/checkup'), /Records are waiting.*at offset 0 .* v0/)
    for (const path of ['/', '/groups', '/groups?state=behind'])
      assert.match(await read(site, path), /billing .* 0 up to 3 records in 1 partition without an offset/)
    assert.equal((await examineCluster(clients)).notices, undefined)
  }

  await site.pass(6 * 60_000)
  const consumer = kafka.consumer({ groupId: 'billing', enableAutoCommit: false })
  consumer.subscribe(['orders'])
  while ((await consumer.poll(500)).isEmpty);
  await assertReported()
  await consumer.close()
  await assertReported()
  await clients.admin.alterConsumerGroupOffsets('manual', [{ topic: 'orders', partition: 1, offset: 2 }])
  await assertReported()
  assert.match(await read(site, '/groups/billing/reset?topic=orders&to=end'), /skip 3 records/)

  const first = { group: 'billing', topic: 'orders', partition: 0, offset: 0 }
  await assert.rejects(skipRecord(clients, { ...first, offset: 1 }, signal), { code: 'CONFLICT' })
  await skipRecord(clients, first, signal)
  assert.match(await read(site, '/groups/billing'), /2 records behind/)
})

scenario('a deleted transaction marker is not reported as a lost record', ONE, async (site) => {
  const { admin } = site.clients
  const partition = { topic: 'payments', partition: 0 }
  await site.create('payments', [1])
  await site.kafka.producer({ transactionalId: 'till' }).transaction(({ send }) => send('payments', { value: 'p' }))
  await site.pass(500)
  await admin.alterConsumerGroupOffsets('billing', [{ ...partition, offset: 1 }])
  await admin.deleteRecords([{ ...partition, beforeOffset: 2 }])

  const page = await read(site, '/groups/billing/checkup')
  assert.match(page, /may have held an unread record, or only a transaction marker/)
  assert.doesNotMatch(page + (await read(site, '/groups/billing')), /Records were deleted|deleted record/)
})

scenario('the pages of a search count each record once', ONE, async (site) => {
  await site.create('orders', [1], [1])
  await send(site, 'orders', 0, 120)
  await send(site, 'orders', 1, 80)

  for (const from of ['newest', 'oldest'] as const) {
    let [scanned, after] = [0, undefined as string | undefined]
    do {
      const page = await readRecords(site.clients, { topic: 'orders', from, search: '1', limit: 7, after }, signal)
      scanned += page.scanned
      after = page.nextId
      assert.equal(scanned + page.remaining, 200)
    } while (after !== undefined)
  }
})

scenario('a value is marked if another partition has a newer record of its key', ONE, async (site) => {
  await site.create('states', [1], [1])
  const records = [
    [0, 'a', 'old'],
    [0, 'b', 'old'],
    [0, 'c', 'only'],
    [1, 'a', 'new'],
    [1, 'b', null]
  ] as const
  for (const [partition, key, value] of records) await site.clients.producer.send('states', { partition, key, value })

  const page = await read(site, '/topics/states/keys')
  assert.match(page, /a replaced in partition 1 old .* a new .* b deleted in partition 1 old .* c only/)
  assert.match(
    await read(site, '/topics/states/keys?key=b'),
    /newer record in another partition.*deleted in partition 1/
  )
})
