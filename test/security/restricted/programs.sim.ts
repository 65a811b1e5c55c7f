// The guides' programs in a restricted cluster, each with exactly the permissions of its roles.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { replayProgressGroup } from '@odradek/base'
import { ROLE_NAMES } from '@odradek/security'
import { awaitValue, send } from './applications.ts'
import { type AnyProgram, declareAcls, listAcls, PROGRAMS, runTrial } from './trial.ts'

const QUIET = { error: undefined, complaints: [] }

test('every role has a program', () => {
  const used = PROGRAMS.flatMap(({ grants }) => grants.map(({ role }) => role))
  assert.deepEqual(new Set(used), new Set(ROLE_NAMES))
})

for (const program of PROGRAMS) {
  const { name, refusal, ownTopics } = program
  test(`${name} ${refusal ? 'reports what the policy forbids' : 'runs without a warning'}`, async () => {
    const outcome = await runTrial(program)
    if (refusal === undefined) assert.deepEqual(outcome, QUIET)
    else assert.match(String(outcome.error), refusal)
  })

  if (ownTopics === undefined) continue
  test(`${name} needs no Create permission for topics that exist`, async () => {
    const acls = listAcls(program).filter(({ operation }) => operation !== 'CREATE')
    assert.deepEqual(await runTrial(program, { isPrepared: true, user: declareAcls(name, acls) }), QUIET)
  })
}

test('ifNotExists accepts a topic that exists, but not a missing or hidden one that the user may not create', async () => {
  const program: AnyProgram = {
    name: 'ann',
    grants: [{ role: 'consumer', names: { topic: ['orders', 'absent'], group: ['g'] } }],
    topics: { orders: { partitions: 2 }, hidden: { partitions: 1 }, opaque: { partitions: 1 } },
    async run({ kafka, root, sleep }) {
      const mayCreate = { resourceType: 'TOPIC', resourceName: 'opaque', operation: 'CREATE' } as const
      await root.admin().createAcls([{ ...mayCreate, principal: 'User:*' }])
      await sleep(100)

      const names = ['orders', 'absent', 'hidden', 'opaque']
      const { values, errors } = await kafka.admin().createTopics(names, { ifNotExists: true }).outcomes()
      const found = Array.from(values.values(), ({ name, isNew, numPartitions }) => `${name} ${isNew} ${numPartitions}`)
      assert.deepEqual(found.sort(), ['opaque false -1', 'orders false 2'])
      assert.deepEqual([...errors.keys()], ['absent', 'hidden'])

      const details = { operation: 'Create', resourceType: 'topic', resourceName: 'orders' }
      const denial = { code: 'TOPIC_AUTHORIZATION_FAILED', reason: 'PERMISSION_MISSING', details }
      await assert.rejects(async () => await kafka.admin().createTopics(['orders']), denial)
    }
  }
  assert.deepEqual(await runTrial(program), QUIET)
})

test("the guide's team can use everything under its prefix, and nothing else", async () => {
  const guide = readFileSync(new URL('../../../docs/operate/secure/security.md', import.meta.url), 'utf8')
  const [, user] = /## A team that owns a prefix.*?```yaml\n(.*?)```/s.exec(guide) ?? assert.fail()

  const program: AnyProgram = {
    name: 'shop',
    grants: [],
    expectedWarning: /^The handler failed/,
    async run(site) {
      const { kafka } = site
      await kafka.admin().createTopics(['shop.orders', 'shop.failed'])
      const producer = kafka.producer({ transactionalId: 'shop.checkout' })
      await producer.transaction((transaction) => transaction.send('shop.orders', { value: 'tea' }))

      const seen: string[] = []
      const handle = ({ topic }: { topic: string }) => assert.ok(seen.push(topic) > 1)
      const consumer = kafka.consumer({ groupId: 'shop.billing', autoOffsetReset: 'earliest' })
      const running = consumer.run('shop.orders', handle, { deadLetter: 'shop.failed', replayTopics: true })
      await awaitValue(site, 'shop.failed', 'tea', running)
      await kafka.replayDeadLetters('shop.failed', { groupId: 'shop.billing' })
      await site.until(() => seen.includes('shop.orders.replay'), running)
      const progress = [{ topic: 'shop.failed', partition: 0, offset: 0 }]
      await kafka.admin().alterConsumerGroupOffsets(replayProgressGroup('shop.failed'), progress)
      await kafka.queue('shop.mail').add('hello')

      await assert.rejects(send(kafka, 'shopping', 'tea'), { code: 'TOPIC_AUTHORIZATION_FAILED' })
    }
  }
  assert.deepEqual(await runTrial(program, { user, hasPolicy: false }), QUIET)
})
