// Ordinary records in every kind of topic, and the operator's changes to the settings that delete them.
import assert from 'node:assert/strict'
import { TOPIC } from '../sim-cluster.ts'
import { isVisible } from './ledger.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS, type Scenario, type Settings, type Workload } from './scenario.ts'

const POLICIES = ['delete', 'compact', 'compact,delete']

/** `events` keeps its records forever, and is also watched by the log oracle. */
const TOPICS: Record<string, Settings> = {
  compacted: { 'cleanup.policy': 'compact' },
  expiring: { 'cleanup.policy': 'delete' },
  both: { 'cleanup.policy': 'compact,delete', 'retention.ms': String(20 * DAY_MS) },
  changing: {}
}

export interface Sent {
  readonly topic: string
  readonly key: string
  readonly value: string | null
  readonly timestamp?: number
}

/** Half of the keys are new, so that a later value seldom hides a missed tombstone. */
export function drawRecord(scenario: Scenario, topic: string): Sent {
  const { random, oracle, sim } = scenario
  const live = [...oracle.ledger(topic).lastByKey.values()].filter(({ value }) => value !== null)
  const isNew = live.length === 0 || random.chance(0.5)
  const key = isNew ? `key ${scenario.nextNumber()}` : String(random.pick(live).key)
  const value = !isNew && random.chance(0.6) ? null : `value ${scenario.nextNumber()}`
  return { topic, key, value, timestamp: random.chance(0.15) ? sim.wallMs - scenario.drawPauseMs() : undefined }
}

/** D1. The oracle protects the record from then on. */
export async function assertCommitted(scenario: Scenario, { topic, key, value }: Sent, offset: number): Promise<void> {
  const ledger = scenario.oracle.ledger(topic)
  await scenario.until(`${topic}@${offset} is committed`, () => ledger.endOffset > offset)
  const entry = ledger.entries.get(offset)
  assert.deepEqual([entry?.key, entry?.value], [key, value], `the acknowledged record ${topic}@${offset}`)
}

export async function writeRecords(scenario: Scenario): Promise<void> {
  const { random, producer, topics } = scenario
  const send = async ({ topic, ...record }: Sent): Promise<void> => {
    const { offset } = await producer.send(topic, record)
    await assertCommitted(scenario, { topic, ...record }, offset)
  }

  for (let round = 0; round < 2; round++) {
    const chosen = topics.filter((topic) => random.chance(topic === TOPIC ? 0.2 : 0.8))
    await Promise.all([...chosen, ...chosen].map((topic) => send(drawRecord(scenario, topic))))
  }
}

/** R1, R2: a consumer gets every wanted record, and only committed ones. */
export async function assertReadable(scenario: Scenario, topic: string): Promise<void> {
  const at = { topic, partition: 0 }
  const isolationLevel = 'read_committed'
  const [end] = (await scenario.admin.listOffsets([{ ...at, spec: 'latest' }], { isolationLevel })).values()
  await using consumer = scenario.kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel, fetchMaxWaitMs: 20 })
  consumer.assign([at])

  const read = new Map<number, string | null>()
  for (let polls = 0; (await consumer.position(at)) < end.offset; polls++) {
    assert.ok(polls < 1000, `a consumer of ${topic} is stuck`)
    for (const { offset, value } of await consumer.poll(50)) read.set(offset, value && String(value))
  }

  scenario.oracle.review()
  const ledger = scenario.oracle.ledger(topic)
  for (const entry of ledger.entries.values()) {
    const isDue = isVisible(entry) && ledger.isWanted(entry) && entry.offset < end.offset
    if (!isDue && !read.has(entry.offset)) continue
    assert.ok(isVisible(entry), `a consumer got ${topic}@${entry.offset}, which was not committed`)
    assert.equal(read.get(entry.offset), entry.value, `what a consumer got of ${topic}@${entry.offset}`)
  }
}

export async function startRecords(scenario: Scenario): Promise<Workload> {
  const { random, admin, topics } = scenario
  const names = Object.keys(TOPICS).filter((name) => name === 'compacted' || random.chance(0.5))
  await admin.createTopics(
    names.map((name) => {
      const replicationFactor = random.pick([2, 3, 3])
      const configs = { ...TOPICS[name], 'min.insync.replicas': String(replicationFactor - 1) }
      return { name, replicationFactor, configs }
    })
  )
  topics.push(TOPIC, ...names)

  async function changeSettings(): Promise<void> {
    const policy = random.pick([...POLICIES, null])
    if (topics.includes('changing') && random.chance(0.6))
      return scenario.configure('changing', { 'cleanup.policy': policy })

    const [name, value] = random.pick([
      ['log.cleanup.policy', policy],
      ['log.retention.ms', random.pick([HOUR_MS, 3 * DAY_MS, -1, null])],
      ['log.cleaner.delete.retention.ms', random.pick([MINUTE_MS, 7 * DAY_MS, null])]
    ] as const)
    await scenario.configure('', { [name]: value === null ? null : String(value) })
  }

  async function deleteRecords(): Promise<void> {
    const topic = random.pick(['expiring', 'both'])
    if (!topics.includes(topic)) return
    const ledger = scenario.oracle.ledger(topic)
    const beforeOffset = random.between(0, ledger.endOffset)
    ledger.releaseBelow(beforeOffset)
    await admin.deleteRecords([{ topic, partition: 0, beforeOffset }])
  }

  function readTopic(): Promise<void> {
    return assertReadable(scenario, random.pick(topics))
  }

  const write = () => writeRecords(scenario)
  await write()
  return {
    steps: [write, write, write, changeSettings, changeSettings, deleteRecords, readTopic],
    async verify() {
      await Promise.all(topics.map((topic) => assertReadable(scenario, topic)))
    }
  }
}
