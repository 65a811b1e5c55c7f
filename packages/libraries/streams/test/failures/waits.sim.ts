// The loops of Streams that have no deadline report their waits in `health()`.
import assert from 'node:assert/strict'
import { type KafkaStreams, StreamsBuilder } from '../../src/index.ts'
import { text } from '../simulated.ts'
import { App, CLASSIC, scenario } from './app.ts'

const SHORT_CALLS = { defaultApiTimeoutMs: 10_000, requestTimeoutMs: 5000 }

const kinds = (streams: KafkaStreams): string[] => streams.health().waiting?.map(({ kind }) => kind) ?? []

scenario('a standby task that cannot read its changelog reports its wait', async (app, cluster) => {
  const options = { ...CLASSIC, ...SHORT_CALLS, numStandbyReplicas: 1 }
  await app.start(options)
  await app.process('a')

  const fault = cluster.inject('ListOffsets', { error: 'OFFSET_NOT_AVAILABLE', clientId: 'standby' })
  const streams = new App(cluster, 'b').create({ ...options, 'restore.consumer.client.id': 'standby' })
  await streams.start()
  await cluster.sleep(60_000)
  assert.deepEqual(kinds(streams), ['standby task'])

  fault[Symbol.dispose]()
  await app.process('b')
  await cluster.sleep(5000)
  assert.deepEqual(kinds(streams), [])
})

scenario('a global store that cannot be rebuilt reports its wait', async (app, cluster) => {
  const builder = new StreamsBuilder()
  builder.globalTable('in', { ...text, store: 's' })
  await app.send('abc')
  const streams = await app.start(SHORT_CALLS, builder.build())

  const fault = cluster.inject('ListOffsets', { error: 'OFFSET_NOT_AVAILABLE' })
  await cluster.admin.deleteTopics(['in'])
  await cluster.admin.createTopics([{ name: 'in', numPartitions: 1, configs: { 'retention.ms': '-1' } }])
  await app.send('d')
  await cluster.sleep(70_000)
  assert.ok(kinds(streams).includes('global store'), kinds(streams).join())

  fault[Symbol.dispose]()
  await cluster.sleep(15_000)
  assert.deepEqual([kinds(streams), streams.keyValueStore('s').get('k')], [[], 'd'])
})
