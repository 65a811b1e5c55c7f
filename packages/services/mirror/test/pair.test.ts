// The clients of a flow: each gets the settings of its own cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TopicPartition } from '@odradek/client'
import { INSPECT } from '@odradek/client/internal'
import { parseRoutes, workerSettings } from '../src/maker.ts'
import { createPair } from './pairs.ts'

test('an internal topic is read to the end of each partition, without aborted records, whatever the settings say', async () => {
  const pair = createPair({
    'consumer.client.id': 'both',
    'source.consumer.client.id': 'west',
    'target.consumer.client.id': 'east',
    'consumer.auto.offset.reset': 'latest',
    'consumer.isolation.level': 'read_uncommitted',
    'consumer.enable.auto.commit': 'true'
  })
  const waiting = [0, 1, 1].map((partition) => ({ partition }))
  const read: number[] = []
  const consumer = (options: object) => ({
    options,
    [INSPECT]: { cluster: { apiTimeoutMs: 1000 } },
    assign() {},
    pause() {},
    resume() {},
    seekToBeginning() {},
    partitionsFor: () => [{}, {}],
    endOffsets: () => new Map(Object.entries({ 't-0': 1, 't-1': 2 })),
    position: ({ partition }: TopicPartition) => read.filter((each) => each === partition).length,
    poll: () => [waiting.shift() ?? assert.fail()]
  })
  const { options } = Object(
    await pair.readInternalTopic(Object.assign(pair.targetKafka, { consumer }), 't', ({ partition }) =>
      read.push(partition)
    )
  )
  assert.deepEqual(read, [0, 1, 1])
  assert.deepEqual(options, {
    'client.id': 'east',
    'auto.offset.reset': 'earliest',
    'isolation.level': 'read_committed',
    'enable.auto.commit': false,
    'allow.auto.create.topics': false
  })
})

test('the pairs of offsets are in one cluster, under the name of the other', () => {
  for (const [location, other] of [
    ['source', 'east'],
    ['target', 'west']
  ] as const) {
    const pair = createPair({ 'offset-syncs.topic.location': location })
    assert.equal(pair.syncs.kafka === pair[`${location}Kafka`], true)
    assert.equal(pair.syncs.topic, `mm2-offset-syncs.${other}.internal`)
  }
})

test('a flow has the logins of its two clusters and of no third, and a worker for its source alone', () => {
  const routes = parseRoutes({
    clusters: 'a,b,c',
    ...Object.fromEntries(Array.from('abc', (name) => [`${name}.bootstrap.servers`, '127.0.0.1:1'])),
    'emit.heartbeats.enabled': 'false',
    'a->c.enabled': 'true',
    'b->c.enabled': 'true',
    'sasl.jaas.config': 'shared',
    'a.sasl.jaas.config': 'login of a',
    'c.sasl.jaas.config': 'login of c'
  })
  assert.deepEqual(
    routes.map(({ settings }) => ['source', 'target'].map((side) => settings[`${side}.cluster.sasl.jaas.config`])),
    [
      ['login of a', 'login of c'],
      ['shared', 'login of c']
    ]
  )
  assert.doesNotMatch(JSON.stringify(routes[1]), /login of a/)
  const [first, second] = routes.map(({ source, settings }) =>
    workerSettings(source, { ...settings, 'group.id': 'g', 'value.converter': 'StringConverter' })
  )
  for (const name of ['group.id', 'offset.storage.topic', 'config.storage.topic', 'status.storage.topic'])
    assert.notEqual(first[name], second[name])
  assert.match(first['value.converter'], /ByteArrayConverter$/)
})

test('an unknown replication policy is reported as an invalid setting', () => {
  assert.throws(() => createPair({ 'replication.policy.class': 'Custom' }), { reason: 'SETTING_INVALID' })
})
