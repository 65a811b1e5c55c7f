import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { formatFamilies } from '../../src/instruments/prometheus-text.ts'
import { lagFamilies } from '../../src/metrics/lag-metrics.ts'
import { shareLagSamples } from '../../src/metrics/share-metrics.ts'
import { createTopic, startBroker } from '../support/test-broker.ts'

const at = (groupId: string, topic: string, partition: number) => ({ groupId, topic, partition, offset: 3 })

test('sums span the parts of a listing, and a sum with an unknown part is left out', () => {
  const groups = {
    *committedOffsets() {
      yield [at('g', 'a', 0), at('g', 'a', 1)]
      yield [at('g', 'b', 0), at('h', 'a', 0), at('h', 'unknown', 0)]
    }
  }
  const lags = (detail: string) =>
    [...formatFamilies(lagFamilies(groups, (topic) => (topic === 'unknown' ? undefined : 10), detail))]
      .join('')
      .split('\n')
      .filter((line) => line.startsWith('kafka_consumergroup_lag'))
      .map((line) => line.slice('kafka_consumergroup_'.length))

  assert.deepEqual(lags('group'), ['lag_sum{consumergroup="g"} 21'])
  assert.deepEqual(lags('topic'), [
    'lag_sum{consumergroup="g",topic="a"} 14',
    'lag_sum{consumergroup="g",topic="b"} 7',
    'lag_sum{consumergroup="h",topic="a"} 7'
  ])
  assert.deepEqual(lags('partition').slice(4), lags('topic'))
})

test('a chunk visits one part of the offsets, even if they produce no lines', () => {
  for (const partCount of [2, 20]) {
    let visited = 0
    const groups = {
      *committedOffsets() {
        for (let index = 0; index < partCount; index++) {
          visited++
          yield [at('g', 'a', index)]
        }
      }
    }
    for (const _ of formatFamilies(lagFamilies(groups, () => undefined, 'partition'))) {
      assert.ok(visited <= 1, `${visited} parts`)
      visited = 0
    }
  }
})

test('the labels of a group and a topic are escaped once, however many partitions the topic has', (t) => {
  const format = (partitionCount: number) => {
    const offsets = Array.from({ length: partitionCount }, (_, partition) => at('g"', 'a', partition))
    const groups = {
      *committedOffsets() {
        yield [...offsets, at('g"', 'b', 0), at('h', 'b', 0)]
      }
    }
    const { mock } = t.mock.method(RegExp.prototype, 'test')
    const text = [...formatFamilies(lagFamilies(groups, () => 10, 'partition'))].join('')
    const escapes = mock.callCount()
    mock.restore()
    return { escapes, lines: text.match(/^kafka_consumergroup_lag\{.*/gm) }
  }

  assert.deepEqual(format(2).lines, [
    'kafka_consumergroup_lag{consumergroup="g\\"",topic="a",partition="0"} 7',
    'kafka_consumergroup_lag{consumergroup="g\\"",topic="a",partition="1"} 7',
    'kafka_consumergroup_lag{consumergroup="g\\"",topic="b",partition="0"} 7',
    'kafka_consumergroup_lag{consumergroup="h",topic="b",partition="0"} 7'
  ])
  assert.equal(format(20).escapes, format(2).escapes)
})

test('the lag of a share group is summed too', async () => {
  const topic = (topicName: string, ...lags: number[]) => ({
    topicName,
    partitions: lags.map((lag, partitionIndex) => ({ partitionIndex, lag, errorCode: 0 }))
  })
  const groups = partial<Parameters<typeof shareLagSamples>[0]['groups']>({
    listGroups: () => ({ groups: [{ groupId: 's' }] }),
    share: { describeOffsets: async () => ({ topics: [topic('a', 1, 2, -1), topic('b', 4)] }) }
  })
  const sums = (detail: string) => shareLagSamples({ groups, world: new VirtualWorld() }, detail)
  assert.deepEqual(await sums('group'), [{ labels: { sharegroup: 's' }, value: 7 }])
  assert.deepEqual(
    (await sums('topic')).map(({ value }) => value),
    [3, 4]
  )
})

test('odradek.metrics.group.detail=group leaves one series of each kind for a group', async () => {
  const overrides = { 'odradek.metrics.listener': '127.0.0.1:0', 'odradek.metrics.group.detail': 'group' }
  await using broker = await startBroker({ overrides })
  await createTopic(await broker.connect(), 'a', { partitions: 2 })
  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
  await kafka.admin().alterConsumerGroupOffsets(
    'g',
    [0, 1].map((partition) => ({ topic: 'a', partition, offset: 2 }))
  )

  const text = await (await fetch(`http://127.0.0.1:${broker.server.metricsPort}/metrics`)).text()
  assert.deepEqual(text.match(/^kafka_consumergroup_(lag|current).*/gm), [
    'kafka_consumergroup_current_offset_sum{consumergroup="g"} 4',
    'kafka_consumergroup_lag_sum{consumergroup="g"} 0'
  ])
})
