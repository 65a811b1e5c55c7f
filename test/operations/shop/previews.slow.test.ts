// Every form of the console that shows a state does what it showed, once, or is refused.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Console } from '@odradek/console'
import { clientsOf, schemaClients } from '@odradek/server/console'
import { Kafka, startKafka } from 'odradek'
import { pageRoutes } from '../../../packages/console/src/pages/pages.ts'
import { startWorker } from '../../../packages/console/test/support/worker.ts'
import {
  BILLING_MEMBER,
  BROKER_3_STOPPED,
  moving,
  SECOND_PARTITION,
  TILL,
  withOffsets,
  withTopics
} from '../../../packages/operations/test/support/setups.ts'
import { createRecords, type Setup, Shop } from '../../../packages/operations/test/support/shop.ts'

/** Sends `[GET] PATH [BODY]`, and returns the status with the page. */
async function send(shown: Console, line: string): Promise<string> {
  const [method, url, body = ''] = line.replace(/^\//, 'POST /').split(' ')
  const { signal } = new AbortController()
  const response = await shown.answer({ method, url, body, headers: { host: 'localhost' }, signal })
  return `${response.status} ${String(response.body).replace(/.*<main/s, '')}`
}

/** Opens a page, and returns the request that its form for `path` sends. `typed` replaces or adds fields. */
async function fillIn(shown: Console, { page, path, typed = '' }: Form): Promise<string> {
  const text = await send(shown, page)
  const given = new URLSearchParams(typed)
  const form = text.split('<form method="post"').findLast((part) => {
    if (part.startsWith(` action="${path}"`)) return true
    return part.startsWith('>') && part.includes(`name="name" value="${given.get('name')}"`)
  })
  const inputs = (form ?? assert.fail(text))
    .split('</form>')[0]
    .matchAll(/<input [^>]*?name="([^"]+)"[^>]*? value="([^"]*)"/g)
  const kept = Array.from(inputs, ([, name, value]) => [name, value]).filter(([name]) => !given.has(name))
  return `${path} ${new URLSearchParams([...kept, ...given])}`
}

interface Form {
  readonly page: string
  readonly path: string
  readonly typed?: string
}

/** A form that leads to a confirmation page. */
const confirming = (page: string): Form => ({ page, path: page.split(' ')[0], typed: 'confirmed=true' })

/** The form is refused after `change`, and accepted once its page was loaded again. */
async function assertBound(shown: Console, form: Form, change: () => unknown): Promise<void> {
  const stale = await fillIn(shown, form)
  await change()
  assert.match(await send(shown, stale), /^409 .*Nothing was changed/s)
  assert.match(await send(shown, await fillIn(shown, form)), /^(303|200) /)
}

async function inShop(setups: readonly Setup[], work: (shown: Console, shop: Shop) => Promise<void>): Promise<void> {
  const shop = await Shop.open(setups)
  await shop.run(async () => {
    await using clients = shop.connect()
    await work(new Console({ clients }), shop)
    clients.task.cancel()
    await shop.cluster.until(() => !clients.task.isRunning)
  })
}

const RECREATED: Setup = async (shop) => {
  await shop.admin.deleteTopics(['orders'])
  await shop.cluster.sleep(50)
  await shop.create('orders', [2, 1])
  await shop.send('orders', createRecords(12))
}
const CONSUMED = withOffsets('billing', { 'orders-0': 6 })
const QUEUE: Setup = ({ cluster }) => cluster.kafka.queue('mail').setUp()
const pausing =
  (forMs: number): Setup =>
  ({ cluster }) =>
    cluster.kafka.queue('mail').pause({ forMs })
const NEW_TOPIC: Setup = (shop) => shop.create('new', [3, 2])
const LETTER = { value: 'late', headers: { 'dlq.original.topic': 'orders', 'dlq.group.id': 'billing' } }
const GROUP_LETTERS: Setup = async (shop) => {
  await withTopics('orders.replay')(shop)
  await shop.commit('billing', { 'orders.replay-0': 0 })
  await shop.send('dead', [LETTER, LETTER])
}

const RESET = { page: 'GET /groups/billing/reset?topic=orders&to=end', path: '/groups/billing/reset' }
const ON_TOPIC = { page: 'GET /topics/orders', typed: 'name=orders&count=2' }
const onQueue = (step: string, typed = ''): Form => ({ page: 'GET /queues/mail', path: `/queues/mail/${step}`, typed })
const task = (name: string, query: string): Form => ({ page: `GET /nodes/${name}?${query}`, path: `/nodes/${name}` })

const CASES: [route: string, form: Form, change: Setup, ...setups: Setup[]][] = [
  ['/transactions/{id}/abort', { page: 'GET /transactions', path: '/transactions/till/abort' }, TILL, TILL],
  ['/groups/{group}/reset', RESET, CONSUMED],
  ['/groups/{group}/delete', { page: 'GET /groups/billing', path: '/groups/billing/delete' }, CONSUMED],
  ['/selected-groups', confirming('/selected-groups selected=billing'), CONSUMED],
  ['/selected-topics', confirming('/selected-topics selected=orders'), RECREATED],
  ['/topics/{topic}/empty', confirming('/topics/orders/empty'), RECREATED],
  ['/topics/{topic}/delete', { ...ON_TOPIC, path: '/topics/orders/delete' }, RECREATED],
  ['/topics/{topic}/partitions', { ...ON_TOPIC, path: '/topics/orders/partitions' }, RECREATED],
  [
    '/topics/{topic}/settings',
    { page: 'GET /topics/orders/settings', path: '/topics/orders/settings', typed: 'name=retention.ms&value=9d' },
    (shop) => shop.configure('orders', { 'retention.bytes': '9000000' })
  ],
  ['/topics/{topic}/replay', confirming('/topics/dead/replay'), (shop) => shop.trim('dead', 1)],
  [
    '/topics/{topic}/replay/{group}',
    confirming('/topics/dead/replay/billing'),
    (shop) => shop.trim('dead', 4),
    GROUP_LETTERS
  ],
  [
    '/queues/{queue}/limits',
    onQueue('limits', 'rate=5/s'),
    ({ cluster }) => cluster.kafka.queue('mail').setLimits({ concurrency: 2 }),
    QUEUE
  ],
  ['/queues/{queue}/pause', onQueue('pause', 'for=1s'), pausing(900_000), QUEUE],
  ['/queues/{queue}/resume', onQueue('resume'), pausing(900_000), QUEUE, pausing(600_000)],
  [
    '/reassignments',
    confirming('/reassignments topic=orders&partition=0&brokers=2'),
    (shop) => shop.move('orders-0', [2, 3])
  ],
  [
    '/reassignments',
    { page: 'GET /reassignments', path: '/reassignments' },
    moving('orders-0', [3, 2]),
    moving('orders-0', [2, 3])
  ],
  ['/nodes/replicas', task('replicas', 'topic=orders&factor=3'), SECOND_PARTITION],
  ['/nodes/demote', task('demote', 'node=3'), NEW_TOPIC, (shop) => shop.create('old', [3, 1])],
  ['/nodes/remove', task('remove', 'node=3'), NEW_TOPIC, (shop) => shop.create('old', [3, 1])]
]

for (const [, form, change, ...setups] of CASES) {
  test(`a stale form is refused: ${form.path} on ${form.page}`, () =>
    inShop(setups, (shown, shop) =>
      assertBound(shown, form, async () => {
        await change(shop)
        await shop.cluster.sleep(50)
      })
    ))
}

const SERVICE_ROUTES = ['/schemas/{subject}/level', '/schemas/{subject}/delete', '/connectors/{name}']

test('a stale form is refused: schemas and connectors', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-console-'))
  t.after(() => rmSync(folder, { recursive: true }))
  await using kafka = await startKafka({ schemaRegistry: true, topics: ['lines'] })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  await using worker = await startWorker(client, folder)
  const services = { ...schemaClients({ url: kafka.schemaRegistryUrl }), connectUrl: worker.url }
  const shown = new Console({ clients: { ...clientsOf(client, {}), ...services } })
  const post = async (line: string) => assert.match(await send(shown, line), /^303/)

  await post('/new-schema subject=s&schema="int"&confirmed')
  const level = { page: 'GET /schemas/s', path: '/schemas/s/level', typed: 'level=NONE' }
  await assertBound(shown, level, () => post('/schemas/s/level level=FULL'))
  await assertBound(shown, confirming('/schemas/s/delete'), () => post('/new-schema subject=s&schema="long"&confirmed'))

  const config = `name=c&connector.class=FileStreamSinkConnector&topics=lines&file=${folder}/a`
  await post(`/connectors ${config}`)
  await assertBound(shown, { page: 'GET /connectors/c', path: '/connectors/c' }, () => post(`/connectors/c ${config}b`))
})

/** The routes without a digest, by the reason. */
const UNBOUND = {
  'adds what the user typed': /^\/(topics|topics\/\{topic\}\/(records|import)|connectors|new-schema)$/,
  'names its record, job or entry': /\{offset\}|\/skip$|^\/queues\/\{queue\}\/(cancel|retry|remove)$|^\/access\//,
  'controls whatever runs now': /^\/nodes\/cancel$|^\/connectors\/\{name\}\/\{action\}$/,
  'follows the measured load': /^\/nodes\/balance$/
}

test('each action has a case, or a reason why it needs none', () => {
  const covered = new Set([...CASES.map(([route]) => route), ...SERVICE_ROUTES])
  const isUnbound = (path: string) => Object.values(UNBOUND).some((pattern) => pattern.test(path))
  const missing = pageRoutes.filter(({ method, path }) => method === 'POST' && !covered.has(path) && !isUnbound(path))
  assert.deepEqual(missing, [])
})

test('a reset to the end leaves the records that arrive after its preview', () =>
  inShop([SECOND_PARTITION], async (shown, shop) => {
    const request = await fillIn(shown, RESET)
    await shop.send('orders', createRecords(5))
    assert.match(await send(shown, request), /^303/)

    const [{ offsets }] = (await shop.admin.listConsumerGroupOffsets(['billing'])).values()
    assert.deepEqual([offsets.get('orders-0')?.offset, offsets.get('orders-1')?.offset], [10, 3])
  }))

test('a reset is refused if its offset was deleted, or a member has started', () =>
  inShop([], async (shown, shop) => {
    const page = 'GET /groups/billing/reset?topic=orders&to=2025-01-04+9:00'
    assert.match(await send(shown, page), /2025-01-04T09:00:00/)
    const request = await fillIn(shown, { ...RESET, page })

    await shop.trim('orders', 3)
    assert.match(await send(shown, request), /^409.*no longer has the offset 2/s)
    await BILLING_MEMBER(shop)
    for (const line of [request, '/groups/billing/reset topic=orders&to=end'])
      assert.match(await send(shown, line), /^409.*Stop the members/s)
  }))

for (const [path, topic, count] of [
  ['/topics/dead/replay', 'orders', 4],
  ['/topics/dead/replay/billing', 'orders.replay', 2]
] as const) {
  test(`two confirmations at once send the counted dead letters once, and no later one: ${path}`, () =>
    inShop([GROUP_LETTERS], async (shown, shop) => {
      const request = await fillIn(shown, confirming(path))
      const { length } = await shop.cluster.read(topic)
      await shop.send('dead', [LETTER])

      const responses = await Promise.all([send(shown, request), send(shown, request)])
      assert.deepEqual(responses.map((text) => text.slice(0, 3)).sort(), ['200', '409'])
      assert.equal((await shop.cluster.read(topic)).length - length, count)
      assert.match(await send(shown, path), /1 dead letter would return/)
    }))
}

test("a large skipped record becomes a dead letter that its group's replay includes", () =>
  inShop([GROUP_LETTERS, withOffsets('billing', { 'orders-0': 10 })], async (shown, shop) => {
    await shop.configure('orders', { 'max.message.bytes': '5000000' })
    await shop.cluster.sleep(50)
    assert.match(await send(shown, `/topics/orders/records value=${'x'.repeat(1_400_000)}`), /^303/)

    assert.match(
      await send(shown, '/groups/billing/skip topic=orders&partition=0&offset=10&deadLetterTopic=big'),
      /^303/
    )
    const [{ entries }] = (await shop.admin.describeConfigs([{ type: 'TOPIC', name: 'big' }])).values()
    assert.equal(entries.get('max.message.bytes')?.value, '5016384')
    await shop.configure('orders.replay', { 'max.message.bytes': '5016384' })
    assert.match(await send(shown, '/topics/big/replay/billing confirmed'), /Replayed 1 dead letter/)
    assert.match(await send(shown, '/topics/big/replay'), /Already replayed.*1 dead letter/)
  }))

test('cancelling a job asks again only if that deletes a schedule', () =>
  inShop([QUEUE], async (shown, { cluster }) => {
    const queue = cluster.kafka.queue('mail')
    await queue.schedule('daily', 1, { everyMs: 86_400_000 })
    for (const id of ['daily', 'once', undefined]) await queue.add(1, { id, delayMs: 600_000 })
    assert.match(await send(shown, 'GET /queues/mail?state=schedules'), /every 1d/)
    assert.match(await send(shown, 'GET /queues/mail?state=delayed'), /Only a job that was added with an id/)

    assert.match(await send(shown, '/queues/mail/cancel id=once&state=delayed'), /^303/)
    const request = await fillIn(shown, confirming('/queues/mail/cancel id=daily&state=delayed'))
    assert.ok(await queue.getSchedule('daily'))
    await send(shown, request)
    assert.equal(await queue.getSchedule('daily'), undefined)
  }))

test('a move to a stopped broker asks first, and a compacted topic says why it cannot be emptied', () =>
  inShop([BROKER_3_STOPPED, (shop) => shop.configure('dead', { 'cleanup.policy': 'compact' })], async (shown) => {
    assert.match(
      await send(shown, '/reassignments topic=orders&partition=0&brokers=3,1'),
      /^200.*Broker 3 is not running/s
    )

    const page = await send(shown, 'GET /topics/dead')
    assert.match(page, /cannot be emptied.*compact,delete/)
    assert.doesNotMatch(page, /Empty this topic/)
    assert.match(await send(shown, '/topics/dead/empty'), /^409.*cannot be emptied/s)
  }))
