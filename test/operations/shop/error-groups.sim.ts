// Failed jobs by their error, in the command and in the console.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FAILED_JOBS, failingJobs } from '../../../packages/services/operations/test/support/setups.ts'
import { Shop } from '../../../packages/services/operations/test/support/shop.ts'
import { visit } from '../../security/restricted/routes/visit.ts'
import { useCommands } from './commands.ts'

const command = useCommands()

test('the command retries a group across all pages, without the jobs that were resolved or failed later', async () => {
  const orders = Array.from({ length: 150 }, (_, at) => `No order ${at}`)
  const shop = await Shop.open([FAILED_JOBS, failingJobs(10, orders), failingJobs(10, orders.slice(0, 5))])
  const run = async (line: string) => (await shop.run(() => command(`odradek queue ${line}`)(shop))).text
  assert.equal(await run('discard mail 0-11-0'), '0 discarded 1 failed job\n')

  const [first, note] = (await run('errors mail -n 1')).slice(2).split('\n')
  const { id, error, count } = JSON.parse(first)
  assert.deepEqual([error, count, note], ['Error: No order #', 149, 'not listed: 3 failed jobs with other errors'])

  await shop.run(async () => failingJobs(500, ['No order 500'])(shop))
  assert.equal(await run(`retry mail --error-group ${id} --dry-run`), '0 would retry 149 failed jobs\n')
  assert.equal(await run(`retry mail --error-group ${id}`), '0 queued 149 failed jobs\n')
  assert.match(await run(`retry mail --error-group ${id}`), /^1 queued 0 .*no failed job is in this group/s)
  assert.match(await run('ls -o table'), /mail +149 +0 +0 +4/)
})

test('the console shows errors as text, and discards only the group of the button', async () => {
  const shop = await Shop.open([FAILED_JOBS])
  await shop.run(async () => {
    await using clients = shop.connect()
    const { text } = await visit(clients, 'GET /queues/mail?state=errors')
    assert.match(text, /&lt;b&gt;&quot;Bounced&quot; by #/)
    assert.doesNotMatch(text, /<b>/)

    await failingJobs(500, ['<b>"Bounced" by mx9'])(shop)
    const [, errorGroup] = /name="errorGroup" value="(.*?)"/.exec(text) ?? []
    assert.equal((await visit(clients, 'POST /api/queues/mail/remove', { errorGroup, all: true })).status, 400)
    await visit(clients, 'POST /queues/mail/remove', `errorGroup=${errorGroup}`)

    const left = await shop.cluster.kafka.queue('mail').listFailed()
    assert.deepEqual(
      left.map((job) => job.id),
      ['0-2-0', '0-500-0']
    )
  })
})

test("a group's id still selects its jobs after the removal of a newer job has moved them", async () => {
  const shop = await Shop.open([FAILED_JOBS])
  await shop.run(async () => {
    await using clients = shop.connect()
    const { text } = await visit(clients, 'GET /queues/mail?state=errors')
    const [, errorGroup] = /name="errorGroup" value="(.*?)"/.exec(text) ?? []

    await visit(clients, 'POST /queues/mail/remove', 'id=0-2-0')
    assert.match((await visit(clients, 'POST /api/queues/mail/retry', { errorGroup })).text, /"count": ?2/)
  })
})
