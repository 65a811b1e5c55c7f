// What the console's operations report when a check fails, and how a skipped job returns to its queue.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Clients,
  examineGroup,
  readCluster,
  readRecord,
  readRecords,
  replay,
  searchTopics,
  skipRecord
} from '@odradek/operations'
import { denying, OFFLINE, refusing } from '../support/setups.ts'
import { type Setup, Shop } from '../support/shop.ts'

const { signal } = new AbortController()

function scenario(name: string, setups: Setup[], run: (shop: Shop, clients: Clients) => Promise<void>): void {
  test(name, async () => {
    const shop = await Shop.open(setups)
    await shop.run(() => run(shop, shop.connect()))
  })
}

scenario('the checkup of a group reports a partition that does not respond', [], async (shop, clients) => {
  const listUnchecked = async () =>
    (await examineGroup(clients, 'billing')).flatMap(({ check, examples }) =>
      check === 'groups-unchecked' ? examples : []
    )

  assert.deepEqual(await listUnchecked(), [])
  await OFFLINE(shop)
  assert.deepEqual(await listUnchecked(), ['orders-0'])
})

scenario('the overview reports that it could not list the transactions', [], async (shop, clients) => {
  assert.equal((await readCluster(clients, { isFresh: true })).uncheckedTransactions, undefined)
  await refusing('ListTransactions')(shop)
  assert.match(String((await readCluster(clients, { isFresh: true })).uncheckedTransactions), /policy/i)
})

scenario('a search reports a failed count of delayed records, except on Apache Kafka', [], async (shop, clients) => {
  const search = async (error: 'POLICY_VIOLATION' | 'UNSUPPORTED_VERSION') => {
    shop.cluster.inject('ListOffsets', { error, times: 1 })
    return (await searchTopics(clients, { search: 'v7', topics: ['orders'], limit: 9 }, signal)).unsearched
  }

  assert.match((await search('POLICY_VIOLATION'))[0].reason, /^Delayed records could not be counted/)
  assert.deepEqual(await search('UNSUPPORTED_VERSION'), [])
})

scenario('a skipped job is either a failed job or can be sent back', [], async (shop, clients) => {
  const queue = shop.cluster.kafka.queue<string>('mail', { partitions: 1 })
  await queue.add('listed')
  await queue.add('unlisted', { id: 'a' })
  // A job with an id becomes a record when a worker asks for it.
  const worker = shop.cluster.kafka.shareConsumer({ groupId: 'mail.jobs', shareAcknowledgementMode: 'explicit' })
  worker.subscribe(['mail.jobs'])
  await shop.cluster.until(async () => {
    const polled = [...(await worker.poll(100))]
    for (const record of polled) worker.acknowledge(record, 'release')
    return polled.some(({ offset }) => offset > 0)
  })
  await worker.close()
  const { records } = await readRecords(clients, { topic: 'mail.jobs', from: 'oldest', limit: 9 }, signal)
  const skipAndReplay = async (index: number) => {
    const { offset } = records[index]
    const skip = { group: 'mail.jobs', topic: 'mail.jobs', partition: 0, offset, deadLetterTopic: 'dead' }
    await skipRecord(clients, skip, signal)
    return replay(
      clients,
      await readRecord(clients, { topic: 'dead', partition: 0, offset: 3 + index }, signal),
      signal
    )
  }

  await assert.rejects(skipAndReplay(0), { code: 'CONFLICT' })
  await denying('WRITE', 'TOPIC', 'mail.jobs.failed')(shop)
  await shop.cluster.sleep(1000)
  await skipAndReplay(1)
  assert.equal((await queue.counts()).failed, 1)

  await shop.admin.deleteAcls([{ resourceType: 'TOPIC', resourceName: 'mail.jobs.failed' }])
  await shop.cluster.sleep(1000)
  const stop = new AbortController()
  const done: string[] = []
  const working = queue.work(({ value }) => void done.push(value), { signal: stop.signal })
  await shop.cluster.sleep(20_000)
  stop.abort()
  await working
  assert.deepEqual(done, ['unlisted'])
})
