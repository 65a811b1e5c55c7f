// Applications write records, commit positions, and erase a key for good.

import { DAY_MS, GROUP, isCompacted, lastingRows, type Row } from '../model.ts'
import type { Life, Step } from '../scenario.ts'

const KEYS = ['tea', 'cake', 'milk', 'soup']
/** The cleaner looks for work at least once in this time. */
export const CLEANING_MS = 600

type NewRecord = Omit<Row, 'offset'> & { readonly topic: string; readonly partition: number }

export async function send(life: Life, records: readonly NewRecord[]): Promise<void> {
  await using producer = life.kafka.producer()
  const sent = await Promise.all(records.map(({ topic, ...record }) => producer.send(topic, record)))

  for (const [index, { topic, partition, key, value }] of records.entries()) {
    life.state.topics.get(topic)?.partitions[partition].push({ offset: sent[index].offset, key, value })
  }
  life.note(records.map(({ topic, partition, key }, index) => `${topic}-${partition}@${sent[index].offset} ${key}`))
}

export const writeRecords: Step = {
  name: 'write records',
  weight: 8,
  async run(life) {
    const { random } = life
    const records = [...life.state.topics].flatMap(([topic, { partitions }]) =>
      Array.from({ length: 1 + random.below(3) }, () => ({
        topic,
        partition: random.below(partitions.length),
        key: random.pick(KEYS),
        value: String(random.uint32())
      }))
    )
    await send(life, records)
    return 'done'
  }
}

const commitPosition: Step = {
  name: 'commit a position',
  weight: 3,
  async run(life) {
    const picked = life.pickTopic()
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    const partition = life.random.below(topic.partitions.length)
    const position = { topic: name, partition, offset: topic.partitions[partition].at(-1)?.offset ?? 0 }
    life.note(position)

    await life.admin.alterConsumerGroupOffsets(GROUP, [position])
    topic.positions[partition] = position.offset
    return 'done'
  }
}

const eraseKey: Step = {
  name: 'erase a key',
  weight: 2,
  async run(life) {
    const picked = life.pickTopic((topic) => isCompacted(topic) && lastingRows(topic, 0).length > 0)
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    const { key } = life.random.pick(lastingRows(topic, 0))
    await life.configure({ type: 'TOPIC', name }, { 'delete.retention.ms': '1' })
    await send(life, [{ topic: name, partition: 0, key, value: null }])

    // One cleaning removes the values, and the next one the tombstone.
    for (const round of ['first', 'second']) {
      life.jump(1000)
      await send(life, [{ topic: name, partition: 0, key: round, value: String(life.random.uint32()) }])
      await life.sleep(CLEANING_MS)
    }

    topic.settings['delete.retention.ms'] = String(DAY_MS)
    await life.configure({ type: 'TOPIC', name }, topic.settings)
    return 'done'
  }
}

export const recordSteps = [writeRecords, commitPosition, eraseKey]
