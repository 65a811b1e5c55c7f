// What `replayDeadLetters` reports when it has no progress. Deleting the progress stands in for its expiry on Apache Kafka.
import assert from 'node:assert/strict'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({ topics: { dlq: 2 } })

/** Group `g` and group `h` read the replay topic. `fail` writes a dead letter, and `replay` lists what may be repeated. */
async function prepareReplays({ kafka, cluster }: Application) {
  await cluster.admin.createTopics([{ name: 't.replay', numPartitions: 1 }])
  const start = { topic: 't.replay', partition: 0, offset: 0 }
  for (const groupId of ['g', 'h']) await cluster.admin.alterConsumerGroupOffsets(groupId, [start])

  const producer = kafka.producer()
  let offset = 0
  return {
    fail(groupId: string, partition = 0) {
      const origin = { 'dlq.original.topic': 't', 'dlq.original.partition': '0', 'dlq.original.offset': `${offset++}` }
      return producer.send('dlq', { partition, value: 'v', headers: { ...origin, 'dlq.group.id': groupId } })
    },
    async replay(groupId: string, options = {}) {
      const { replayed, mayRepeat } = await kafka.replayDeadLetters('dlq', { groupId, ...options })
      return [replayed, ...mayRepeat.map(({ partition, offset }) => `${partition}:${offset}`)]
    },
    expire: () => cluster.admin.deleteConsumerGroups(['odradek-replay:dlq:g']),
    trim: () => cluster.admin.deleteRecords([{ topic: 't.replay', partition: 0, beforeOffset: 1 }])
  }
}

scenario('a replay without progress lists what the replay topic shows to be repeated', async (application) => {
  const { fail, replay, expire } = await prepareReplays(application)
  await Promise.all([fail('g'), fail('h'), fail('g', 1)])
  assert.deepEqual(await replay('g'), [2])
  assert.deepEqual(await replay('h'), [1])

  await expire()
  await fail('g')
  assert.deepEqual(await replay('g', { dryRun: true }), [3, '0:0', '1:0'])
  assert.deepEqual(await replay('g'), [3, '0:0', '1:0'])
  assert.deepEqual(await replay('g'), [0])
})

scenario('a replay without progress lists everything if the replay topic has lost records', async (application) => {
  const { fail, replay, expire, trim } = await prepareReplays(application)
  await fail('g')
  await replay('g')
  await trim()

  // This partition was empty during the first replay.
  await fail('g', 1)
  assert.deepEqual(await replay('g'), [1])

  await expire()
  await Promise.all(Array.from({ length: 150 }, () => fail('g')))
  const stop = new AbortController()
  const stopping = application.cluster.before('Produce', async () => stop.abort())
  await assert.rejects(replay('g', { signal: stop.signal }))
  await stopping
  const [replayed, ...mayRepeat] = await replay('g')
  assert.deepEqual([replayed, mayRepeat.length], [152, 152])
})

scenario(
  'a replay needs no permission to read the replay topic',
  async (application) => {
    const { fail, replay, expire } = await prepareReplays(application)
    const onTopic = { resourceType: 'TOPIC', resourceName: 't.replay', patternType: 'LITERAL', host: '*' } as const
    await application.cluster.admin.createAcls([
      { ...onTopic, principal: 'User:*', operation: 'WRITE', permission: 'ALLOW' }
    ])
    await fail('g')
    assert.deepEqual(await replay('g'), [1])
    await expire()
    assert.deepEqual(await replay('g'), [1, '0:0'])
  },
  {
    settings: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true'
    }
  }
)

scenario('a dry run commits no progress', async (application) => {
  const { fail, replay } = await prepareReplays(application)
  await fail('g')
  assert.deepEqual(await replay('g', { dryRun: true }), [1])
  const [{ offsets }] = (await application.cluster.admin.listConsumerGroupOffsets(['odradek-replay:dlq:g'])).values()
  assert.equal(offsets.size, 0)
})

scenario('a replay to an unknown group warns', async (application) => {
  const { kafka } = application
  const { warnings } = application.machine
  const { fail } = await prepareReplays(application)
  await kafka.replayDeadLetters('dlq', { groupId: 'not-started' })
  await fail('g')
  await kafka.replayDeadLetters('dlq', { groupId: 'h' })
  assert.deepEqual(warnings, [])

  await kafka.replayDeadLetters('dlq', { groupId: 'mistyped' })
  assert.match(warnings.join(), /the group mistyped has no members/)
})
