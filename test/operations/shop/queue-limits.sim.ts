// Pauses and limits of a queue, in the command and in the console.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Console } from '@odradek/console'
import { FAILED_JOBS } from '../../../packages/services/operations/test/support/setups.ts'
import { Shop } from '../../../packages/services/operations/test/support/shop.ts'
import { visit } from '../../security/restricted/routes/visit.ts'
import { useCommands } from './commands.ts'

const command = useCommands()

test('the command pauses a queue for a time, or until it is resumed', async () => {
  const shop = await Shop.open([FAILED_JOBS])
  const run = async (line: string) => (await shop.run(() => command(`odradek queue ${line}`)(shop))).text

  assert.match(await run('pause mail --for 90m'), /^0 paused mail until 20.*Z\n$/)
  const { pause } = JSON.parse((await run('ls')).slice(2))
  assert.equal(pause.until - pause.since, 90 * 60_000)
  assert.equal(await run('pause mail'), '0 paused mail until resumed\n')
})

test('the console changes the pause and the limits, and a bad value changes nothing', async () => {
  const shop = await Shop.open([FAILED_JOBS])
  await shop.run(async () => {
    await using clients = shop.connect()
    const queue = shop.cluster.kafka.queue('mail')
    const post = async (path: string, body: string | object) => (await visit(clients, `POST ${path}`, body)).status
    const page = async () => (await visit(clients, 'GET /queues/mail')).text

    await post('/queues/mail/limits', 'concurrency=1&rate=5/1.5s')
    await post('/queues/mail/pause', 'for=')
    assert.match(await page(), /Paused.*until it is resumed.*Concurrency limit: 1.*value="5\/1500ms"/s)
    assert.match((await visit(clients, 'GET /queues')).text, /tag warning">paused/)

    const before = await queue.limits()
    const statuses = [
      await post('/queues/mail/limits', 'concurrency=2&rate=5'),
      await post('/queues/mail/limits', ''),
      await post('/queues/mail/pause', 'for=soon'),
      await post('/api/queues/mail/limits', { concurrency: 2, rate: { jobs: 0, perMs: 1 } }),
      await post('/api/queues/mail/limits', { concurrency: '2' }),
      await post('/api/queues/mail/limits', { rate: { max: 1, duration: 1 } }),
      await post('/api/queues/mail/pause', { forMs: -1 })
    ]
    assert.deepEqual([statuses, await queue.limits()], [statuses.map(() => 400), before])

    await post('/queues/mail/resume', '')
    await post('/queues/mail/limits', 'concurrency=1&rate=')
    await queue.addMany([{ value: 1 }, { value: 2 }])
    const release = Promise.withResolvers<void>()
    await new Promise<void>(
      (resolve) => void queue.work(() => Promise.all([resolve(), release.promise]), { concurrency: 2 })
    )
    assert.match(await page(), /Concurrency limit: 1\. <strong>The concurrency limit is holding jobs back/)
    release.resolve()
    await queue.close()
  })
})

test('a read-only console cannot resume or limit a queue', async () => {
  const shop = await Shop.open([])
  await shop.run(async () => {
    await using clients = shop.connect()
    await using queue = shop.cluster.kafka.queue('sms')
    await queue.setUp()
    await queue.pause()

    const readOnly = new Console({ clients, isReadOnly: true })
    const request = { method: 'POST', body: '{}', headers: { host: 'localhost' }, signal: new AbortController().signal }
    for (const url of ['/queues/sms/resume', '/api/queues/sms/resume', '/api/queues/sms/limits']) {
      assert.equal((await readOnly.answer({ ...request, url })).status, 403)
    }
    assert.equal((await queue.limits()).heldBy, 'pause')
  })
})
