import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { DecisionLog } from '../src/events/decision-log.ts'
import { DIRECTORY_LOST } from '../src/image/partition-registration.ts'
import { MetadataDelta, MetadataImage, type MetadataRecord, metadataRecord } from '../src/index.ts'

const topicId = 'AAAAAAAAQACAAAAAAAAAAQ'
const register = (brokerId: number, logDirs: string[] = [], brokerEpoch = 1) =>
  metadataRecord('RegisterBrokerRecord', 3, { brokerId, brokerEpoch, fenced: false, logDirs })
const brokerChange = (brokerId: number, change: object) =>
  metadataRecord('BrokerRegistrationChangeRecord', 2, { brokerId, brokerEpoch: 1, ...change })
const partitionChange = (partitionId: number, change: object) =>
  metadataRecord('PartitionChangeRecord', 2, { topicId, partitionId, ...change })

/**
 * A controller with brokers 1 and 2, of which 1 leads all partitions of `orders`. `decide` returns the lines of one
 * decision.
 */
function controller(partitions = 1, replicas = [1, 2]) {
  let image = MetadataImage.EMPTY
  const lines: string[] = []
  const state = { isActive: false, timers: [] as (() => void)[], deferred: [] as (() => void)[] }
  const world = {
    clock: { monotonicMs: () => 0 },
    timers: {
      schedule: (_: number, run: () => void) => ({ cancel() {}, at: state.timers.push(run) }),
      defer: (run: () => void) => void state.deferred.push(run)
    },
    logger: { isEnabled: () => true, log: (level: string, _: string, text: string) => lines.push(`${level} ${text}`) }
  }
  const log = new DecisionLog(partial<World>(world), () => state.isActive)
  const decide = (...records: MetadataRecord[]) => {
    const delta = new MetadataDelta(image)
    for (const record of records) delta.replay(record)
    image = delta.apply(image.provenance)
    log.onImage(delta, image)
    return lines.splice(0)
  }
  const created = Array.from({ length: partitions }, (_, partitionId) =>
    metadataRecord('PartitionRecord', 0, { topicId, partitionId, replicas, isr: replicas, leader: 1 })
  )
  const topic = metadataRecord('TopicRecord', 0, { name: 'orders', topicId })
  assert.deepEqual(
    decide(register(1, [topicId]), register(2), topic, ...created),
    [],
    'only the active controller logs'
  )
  state.isActive = true
  return { log, decide, state, lines }
}

test('a failed broker is three lines with their cause, however many partitions it led', () => {
  const changes = Array.from({ length: 5000 }, (_, index) => partitionChange(index, { leader: 2, isr: [2] }))
  const names = `${Array.from({ length: 10 }, (_, index) => `orders-${index}`).join(', ')} and 4990 more`
  const { decide, state, lines } = controller(5000)
  assert.deepEqual(decide(...changes, brokerChange(1, { fenced: 1 })), [], 'a large decision gets its own turn')
  for (const run of state.deferred) run()
  assert.deepEqual(lines, [
    'WARN Broker 1 is fenced: it has stopped, or its heartbeats do not reach the controller',
    `INFO Broker 2 leads instead of broker 1, because broker 1 is fenced: ${names}`,
    `INFO Broker 1 left the ISR, because broker 1 is fenced: ${names}`
  ])
})

test('a large decision is logged once, before the next one and before a resignation', () => {
  const { log, decide, state, lines } = controller(1001)
  const change = (isr: number[]) => Array.from({ length: 1001 }, (_, index) => partitionChange(index, { isr }))
  decide(...change([1]))
  assert.match(decide(...change([1, 2])).join(), /^INFO Broker 2 left the ISR[^:]*: [^:]*$/)
  log.flush()
  assert.match(lines.splice(0).join(), /^INFO Broker 2 joined the ISR: [^:]*$/)
  for (const run of state.deferred) run()
  assert.deepEqual(lines, [])
})

test('an unclean election is a warning, and the election of an eligible replica is not', () => {
  for (const [eligibleLeaderReplicas, expected] of [
    [
      [],
      'WARN Unclean leader election of broker 2, which was not in sync; committed records that it lacks are lost: orders-0'
    ],
    [[2], 'INFO Broker 2 leads after a period without a leader: orders-0']
  ] as const) {
    const { decide } = controller()
    assert.deepEqual(decide(partitionChange(0, { isr: [1], eligibleLeaderReplicas })), [
      'INFO Broker 2 left the ISR, because the leader reported that it is lagging: orders-0'
    ])
    assert.equal(
      decide(partitionChange(0, { leader: -1 }), brokerChange(1, { fenced: 1 }))[1],
      'WARN No leader, because broker 1 is fenced; reads and writes wait: orders-0'
    )
    assert.deepEqual(decide(partitionChange(0, { leader: 2, isr: [2] })).slice(0, 1), [expected])
  }
})

test('a controlled shutdown has no warning, and a broker that returns without its disk has one', () => {
  const { decide } = controller()
  const stop = [
    ...decide(partitionChange(0, { leader: -1 }), brokerChange(1, { inControlledShutdown: 1 })),
    ...decide(brokerChange(1, { fenced: 1 }))
  ]
  assert.deepEqual(
    stop.map((line) => line.slice(0, 4)),
    ['INFO', 'INFO', 'INFO']
  )
  assert.equal(decide(register(1, [], 2))[1], `WARN Broker 1 has returned without its log directory ${topicId}`)
})

test('a partition that waits for its restarted leader is not a warning', () => {
  for (const replicas of [[1], [1, 2]]) {
    const lines = controller(1, replicas).decide(partitionChange(0, { leader: -1 }), register(1, [topicId], 2))
    assert.equal(lines.at(-1), 'INFO No leader, because broker 1 has restarted; reads and writes wait: orders-0')
  }
})

test('thousands of decisions of one type are summed up, and do not hide those of another', () => {
  const { decide, state, lines } = controller()
  const config = (index: number) =>
    metadataRecord('ConfigRecord', 0, {
      resourceType: 2,
      resourceName: 'orders',
      name: 'retention.ms',
      value: `${index}`
    })
  assert.equal(Array.from({ length: 1000 }, (_, index) => decide(config(index))).flat().length, 100)
  assert.equal(decide(brokerChange(2, { fenced: 1 })).length, 1)
  state.timers[0]()
  assert.deepEqual(lines, ['INFO 900 more events of type config-changed: odradek cluster events lists them'])
})

test('the many partitions of one topic do not hide another topic', () => {
  const { decide } = controller(50)
  const other = { topicId: 'AAAAAAAAQACAAAAAAAAAAg', partitionId: 0 }
  decide(
    metadataRecord('TopicRecord', 0, { name: 'payments', topicId: other.topicId }),
    metadataRecord('PartitionRecord', 0, { ...other, replicas: [1, 2], isr: [1, 2], leader: 1 })
  )
  const changes = Array.from({ length: 50 }, (_, index) => partitionChange(index, { isr: [1] }))
  const [line] = decide(...changes, partitionChange(0, { ...other, isr: [1] }))
  assert.match(line, /orders-8, payments-0 and 41 more$/)
})

test('a full disk is one line with its cause, and its marker is not called a directory', () => {
  const { decide } = controller()
  const cordon = (...cordonedLogDirs: string[]) =>
    decide(metadataRecord('BrokerRegistrationChangeRecord', 3, { brokerId: 1, brokerEpoch: 1, cordonedLogDirs }))
  const directory = `Log directory ${topicId} of broker 1`
  assert.deepEqual(cordon(topicId, DIRECTORY_LOST), [
    `WARN ${directory} accepts no new replicas, because a disk of the broker is full or hangs`
  ])
  assert.deepEqual(cordon(), [`INFO ${directory} accepts new replicas again`])
  assert.deepEqual(cordon(topicId), [`WARN ${directory} accepts no new replicas`])
})
