// A page reports that there is nothing only if it has checked.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { Kafka } from '@odradek/queue'
import { startConsole } from '@odradek/testkit/console'
import { startKafka } from 'odradek'

const WITH_ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true
}

test('offsets outside the log are explained, and deleted records do not count as waiting', async () => {
  await using kafka = await startKafka({ topics: ['orders'], logLevel: 'OFF' })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await using shown = await startConsole(client)
  const admin = client.admin()
  const orders = { topic: 'orders', partition: 0 }
  await client.producer().sendBatch(
    'orders',
    Array.from({ length: 100 }, () => ({ value: 'new' }))
  )
  await admin.alterConsumerGroupOffsets('late', [{ ...orders, offset: 10 }])
  await admin.alterConsumerGroupOffsets('ahead', [{ ...orders, offset: 500 }])
  await admin.deleteRecords([{ ...orders, beforeOffset: 93 }])

  assert.match(await shown.page('/groups/ahead/checkup'), /beyond the end.*offset 500, which ends at 100/s)
  assert.match(await shown.page('/groups/late'), /7 records behind. The lag also counts 83 deleted offsets/)
  assert.match(await shown.page('/groups/late/checkup'), /late \(7 records\).*, 7 records behind/s)
  assert.doesNotMatch(await shown.page('/groups'), /over \d/)

  await admin.deleteRecords([{ ...orders, beforeOffset: 100 }])
  assert.match(await shown.page('/groups/late/checkup'), /Records were deleted before the group had read them/)
  assert.doesNotMatch(await shown.page('/groups/late'), /has read everything/)
})

test('lists and verdicts say what ACLs hide', async () => {
  await using kafka = await startKafka({ topics: ['orders'], logLevel: 'OFF', config: WITH_ACLS })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await using shown = await startConsole(client)
  const admin = client.admin()
  await client.producer().sendBatch('orders', [{ value: 'a' }, { value: 'b' }])
  await admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
  assert.doesNotMatch(await shown.page('/groups/billing/checkup'), /not included|Not checked/)

  const hide = (resourceType: 'TOPIC' | 'GROUP', resourceName: string) =>
    admin.createAcls([{ principal: 'User:other', resourceType, resourceName, operation: 'READ' }])
  await hide('TOPIC', 'orders')
  for (const path of ['/topics', '/queues', '/groups/billing', '/groups/billing/checkup']) {
    const page = await shown.page(path)
    assert.match(page, /lacks the Describe permission are not included/, path)
    assert.doesNotMatch(page, /There are no|No obstacle/, path)
  }

  await hide('GROUP', 'billing')
  for (const path of ['/', '/groups']) {
    const page = await shown.page(path)
    assert.match(page, /1 group whose offsets could not be read/, path)
    assert.doesNotMatch(page, /There are no groups|No group is behind/, path)
  }
})

test('the overview reports a queue whose failed jobs it may not count', async () => {
  await using kafka = await startKafka({ logLevel: 'OFF', config: WITH_ACLS })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await client.queue('mail', { partitions: 1 }).setUp()
  await using shown = await startConsole(client)
  assert.doesNotMatch(await shown.page('/'), /Not checked/)

  const failed = { resourceType: 'TOPIC', resourceName: 'mail.jobs.failed' } as const
  await client.admin().createAcls([{ ...failed, principal: 'User:ANONYMOUS', operation: 'DESCRIBE' }])
  assert.match(await shown.page('/'), /Not checked: the failed jobs of .*1 queue/)
})

test('the overview and the checkup report failed connector tasks, and a worker that does not respond', async () => {
  await using kafka = await startKafka({ logLevel: 'OFF' })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const status = (state: string) => ({ status: { connector: { state: 'RUNNING' }, tasks: [{ state }] } })
  let brokenState = 'FAILED'
  const worker = createServer((_, response) => {
    response.setHeader('connection', 'close')
    response.end(JSON.stringify({ broken: status(brokenState), fine: status('RUNNING') }))
  })
  await once(worker.listen(0, '127.0.0.1'), 'listening')
  const connectUrl = `http://127.0.0.1:${(worker.address() as AddressInfo).port}`
  await using shown = await startConsole(client, { connectUrl })

  const page = await shown.page('/')
  const checkup = await shown.page('/checkup')

  // The remedy of the finding connectors-failed is a restart.
  brokenState = 'RUNNING'
  assert.doesNotMatch(await shown.page('/checkup'), /tasks failed/)

  await worker[Symbol.asyncDispose]()
  assert.match(page, /1 connector or its tasks failed.*\/connectors\/broken/)
  assert.match(await shown.page('/'), /Not checked: connectors/)
  assert.match(checkup, /1 connector or its tasks failed.*broken/)
  assert.doesNotMatch(checkup, /No problems/)
  assert.match(await shown.page('/checkup'), /The check is incomplete.*Not checked: connectors/s)
})
