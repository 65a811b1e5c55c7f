// Applications write records, commit positions, and erase a key for good.

import { DAY_MS, GROUP, isCompacted, lastingRows, type Row } from '../model.ts'
import type { Scenario, Step } from '../scenario.ts'

const KEYS = ['tea', 'cake', 'milk', 'soup']
/** The cleaner looks for work at least once in this time. */
export const CLEANING_MS = 600

type NewRecord = Omit<Row, 'offset'> & { readonly topic: string; readonly partition: number }

export async function send(scenario: Scenario, records: readonly NewRecord[]): Promise<void> {
  await using producer = scenario.kafka.producer()
  const sent = await Promise.all(records.map(({ topic, ...record }) => producer.send(topic, record)))

  for (const [index, { topic, partition, key, value }] of records.entries()) {
    scenario.state.topics.get(topic)?.partitions[partition].push({ offset: sent[index].offset, key, value })
  }
  scenario.note(records.map(({ topic, partition, key }, index) => `${topic}-${partition}@${sent[index].offset} ${key}`))
}

export const writeRecords: Step = {
  name: 'write records',
  weight: 8,
  async run(scenario) {
    const { random } = scenario
    const records = [...scenario.state.topics].flatMap(([topic, { partitions }]) =>
      Array.from({ length: 1 + random.below(3) }, () => ({
        topic,
        partition: random.below(partitions.length),
        key: random.pick(KEYS),
        value: String(random.uint32())
      }))
    )
    await send(scenario, records)
    return 'done'
  }
}

const commitPosition: Step = {
  name: 'commit a position',
  weight: 3,
  async run(scenario) {
    const picked = scenario.pickTopic()
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    const partition = scenario.random.below(topic.partitions.length)
    const position = { topic: name, partition, offset: topic.partitions[partition].at(-1)?.offset ?? 0 }
    scenario.note(position)

    await scenario.admin.alterConsumerGroupOffsets(GROUP, [position])
    topic.positions[partition] = position.offset
    return 'done'
  }
}

const eraseKey: Step = {
  name: 'erase a key',
  weight: 2,
  async run(scenario) {
    const picked = scenario.pickTopic((topic) => isCompacted(topic) && lastingRows(topic, 0).length > 0)
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    const { key } = scenario.random.pick(lastingRows(topic, 0))
    await scenario.configure({ type: 'TOPIC', name }, { 'delete.retention.ms': '1' })
    await send(scenario, [{ topic: name, partition: 0, key, value: null }])

    // One cleaning removes the values, and the next one the tombstone.
    for (const round of ['first', 'second']) {
      scenario.jump(1000)
      await send(scenario, [{ topic: name, partition: 0, key: round, value: String(scenario.random.uint32()) }])
      await scenario.sleep(CLEANING_MS)
    }

    topic.settings['delete.retention.ms'] = String(DAY_MS)
    await scenario.configure({ type: 'TOPIC', name }, topic.settings)
    return 'done'
  }
}

export const recordSteps = [writeRecords, commitPosition, eraseKey]
