// An action of several steps changes nothing if the user lacks the permission for a later step.
import assert from 'node:assert/strict'
import { deleteQueue, emptyQueue } from '@odradek/operations/queues'
import { scenario, type Teams } from './teams.ts'
import { connect, visit } from './visit.ts'

/** The action is refused with `message` and changes nothing, until the user gets the last grant. */
async function assertAllOrNothing(teams: Teams, action: () => Promise<unknown>, steps: [RegExp, string][]) {
  for (const [message, grant] of steps) {
    assert.deepEqual(await teams.watch(() => assert.rejects(action, message)), [], grant)
    await teams.allow('shop', grant)
  }
  return await teams.watch(action)
}

function posting(teams: Teams, path: string, fields: object | string) {
  const clients = connect(teams, 'shop')
  return async (): Promise<void> => {
    const { status, text } = await visit(clients, `POST ${path}`, fields)
    if (status >= 400) throw new Error(`${status} ${text}`)
  }
}

async function writeLetters({ cluster }: Teams, topics: readonly string[]): Promise<void> {
  const producer = cluster.kafka.producer()
  for (const topic of topics) {
    const origin = { 'dlq.original.topic': topic, 'dlq.original.partition': '0', 'dlq.original.offset': '0' }
    await producer.send('dead', { value: topic, headers: { ...origin, 'dlq.group.id': 'g' } })
  }
}

const countRecords = (changes: readonly string[]): number => changes.filter((line) => line.startsWith('record')).length

scenario('a refused replay of all dead letters sends none', async (teams) => {
  await teams.cluster.createTopics({ dead: 1, a: 1, b: 1 })
  await teams.cluster.admin.listConsumerGroupOffsets(['creates-the-offsets-topic'])
  await writeLetters(teams, ['a', 'b'])
  // A share group's dead letter only points to its record.
  const pointer = { '__dlq.errors.topic': 'b', '__dlq.errors.partition': '0', '__dlq.errors.offset': '0' }
  await teams.cluster.kafka.producer().send('b', { value: 'failed' })
  await teams.cluster.kafka.producer().send('dead', { value: null, headers: pointer })
  await teams.allow('shop', 'READ TOPIC dead', 'WRITE TOPIC a')

  const changes = await assertAllOrNothing(teams, posting(teams, '/api/topics/dead/replay', {}), [
    [/403 .*Read permission on the group odradek-console-replay-dead/, 'DESCRIBE GROUP *'],
    [/403 .*Write permission on the topic b/, 'WRITE TOPIC b'],
    [/403 .*TOPIC_AUTHORIZATION_FAILED/, 'READ TOPIC b'],
    [/403 .*Read permission on the group odradek-console-replay-dead/, 'READ GROUP odradek-console-replay-dead']
  ])
  assert.equal(countRecords(changes), 3)
})

scenario('replayDeadLetters sends nothing without Write on one of its replay topics', async (teams) => {
  const { cluster } = teams
  await cluster.createTopics({ dead: 1, 'a.replay': 1, 'b.replay': 1 })
  await cluster.admin.alterConsumerGroupOffsets(
    'g',
    ['a.replay', 'b.replay'].map((topic) => ({ topic, partition: 0, offset: 0 }))
  )
  await writeLetters(teams, ['a', 'b'])
  await teams.allow('shop', 'READ TOPIC dead', 'READ GROUP *', 'WRITE TOPIC a.replay', 'DESCRIBE TOPIC b.replay')

  const kafka = teams.login('shop')
  assert.equal((await kafka.replayDeadLetters('dead', { groupId: 'g', dryRun: true })).replayed, 2)
  const changes = await assertAllOrNothing(teams, () => kafka.replayDeadLetters('dead', { groupId: 'g' }), [
    [/Write permission on the topic b\.replay/, 'WRITE TOPIC b.replay']
  ])
  assert.equal(countRecords(changes), 2)
})

scenario('a refused skip copies no record, and a refused deletion deletes no topic or group', async (teams) => {
  const { cluster } = teams
  await cluster.createTopics({ dead: 1, a: 1, b: 1 })
  await cluster.kafka.producer().send('a', { value: 'poison' })
  for (const id of ['g', 'h'])
    await cluster.admin.alterConsumerGroupOffsets(id, [{ topic: 'a', partition: 0, offset: 0 }])
  await teams.allow('shop', 'ALL TOPIC a', 'WRITE TOPIC dead', 'DESCRIBE TOPIC b', 'DELETE GROUP g', 'DESCRIBE GROUP h')

  const skip = posting(teams, '/api/groups/g/skip', { topic: 'a', partition: 0, offset: 0, deadLetterTopic: 'dead' })
  assert.equal(
    countRecords(await assertAllOrNothing(teams, skip, [[/Read permission on the group g/, 'READ GROUP g']])),
    1
  )

  const deleteGroups = posting(teams, '/selected-groups', 'selected=g&selected=h&confirmed=yes')
  const groups = await assertAllOrNothing(teams, deleteGroups, [[/Delete permission on the group h/, 'DELETE GROUP h']])
  assert.deepEqual(groups.sort(), ['no group g', 'no group h'])

  // All on the cluster also allows deleting a topic.
  const deleteTopics = posting(teams, '/selected-topics', 'selected=a&selected=b&confirmed=yes')
  const topics = await assertAllOrNothing(teams, deleteTopics, [
    [/Delete permission on the topic b/, 'ALL CLUSTER kafka-cluster']
  ])
  assert.deepEqual(topics.sort(), ['no topic a', 'no topic b'])
})

scenario('an export without Read and an import without Write respond with 403', async (teams) => {
  await teams.cluster.createTopics({ a: 1 })
  await teams.cluster.kafka.producer().send('a', { value: 'v' })
  await teams.allow('shop', 'DESCRIBE TOPIC a')
  const clients = connect(teams, 'shop')
  const exported = await visit(clients, 'GET /api/topics/a/export')
  const imported = await visit(clients, 'POST /api/topics/a/import', { lines: '{"value":"v"}' })
  assert.deepEqual([exported.status, imported.status], [403, 403])
})

scenario('an export that is never read closes its consumer when the caller has gone', async (teams) => {
  await teams.cluster.createTopics({ a: 1 })
  await teams.cluster.kafka.producer().send('a', { value: 'v' })
  await teams.allow('shop', 'READ TOPIC a')
  const clients = connect(teams, 'shop')
  const countAfterExport = async (): Promise<number> => {
    assert.equal((await visit(clients, 'GET /api/topics/a/export')).status, 200)
    return await teams.cluster.machine('services').openConnections()
  }
  assert.equal(await countAfterExport(), await countAfterExport())
})

scenario('a queue is emptied and deleted completely or not at all', async (teams) => {
  const { cluster } = teams
  await cluster.kafka.queue('mail').add('job')
  await cluster.admin.alterShareGroupOffsets('mail.jobs', [{ topic: 'mail.jobs', partition: 0, offset: 0 }])
  await teams.allow('shop', 'DESCRIBE TOPIC mail.', 'DESCRIBE GROUP *', 'DELETE TOPIC mail.jobs')

  const clients = connect(teams, 'shop')
  const removal = { queue: 'mail', isDryRun: false }
  const emptied = await assertAllOrNothing(teams, () => emptyQueue(clients, removal), [
    [/Delete permission on the topic/, 'DELETE TOPIC mail.']
  ])
  assert.match(emptied.join(), /start mail\.jobs-\d 1/)
  const deleted = await assertAllOrNothing(teams, () => deleteQueue(clients, removal), [
    [/Delete permission on the group/, 'DELETE GROUP *']
  ])
  assert.ok(deleted.includes('no topic mail.jobs'))
})

scenario('the results topic is deleted with its queue only on request', async (teams) => {
  const { kafka, admin } = teams.cluster
  await teams.allow('shop', 'DELETE TOPIC mail.', 'DESCRIBE GROUP *')
  for (const withResults of [false, true]) {
    await kafka.queue('mail', { results: {} }).setUp()
    await deleteQueue(connect(teams, 'shop'), { queue: 'mail', isDryRun: false, withResults })
    const left = [...(await admin.listTopics()).keys()].filter((name) => name.startsWith('mail.'))
    assert.deepEqual(left, withResults ? [] : ['mail.jobs.results'])
  }
})

scenario(
  'a task that moves replicas does not start for a user who may only change settings',
  async (teams) => {
    await teams.cluster.admin.createTopics([{ name: 'a', replicasAssignments: { 0: [1] } }])
    const resources = ['TOPIC a', 'CLUSTER kafka-cluster']
    await teams.allow('shop', ...resources.flatMap((one) => [`DESCRIBE ${one}`, `ALTER_CONFIGS ${one}`]))

    const grow = posting(teams, '/nodes/replicas', 'topic=a&factor=2&throttle=1000000&confirmed=yes')
    assert.deepEqual(
      await teams.watch(() => assert.rejects(grow, /403 .*Alter permission on the cluster to move/s)),
      []
    )
  },
  2
)
