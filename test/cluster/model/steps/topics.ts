// Topics are created, grow and are deleted. Names are few, so that they come again.
import type { Life, Step } from '../scenario.ts'

const NAMES = ['orders', 'payments', 'prices']
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0.01' }

export const createTopic: Step = {
  name: 'create a topic',
  weight: 2,
  async run(life) {
    const { random, state, nodes } = life
    const free = NAMES.filter((name) => !state.topics.has(name))
    if (free.length === 0) return 'skipped'

    const name = random.pick(free)
    const settings = random.chance(0.5) ? { ...COMPACTED } : {}
    const replicationFactor = Math.min(random.pick([2, 3]), nodes.brokers.length)
    life.note({ name, replicationFactor, settings })

    const created = await life.admin.createTopics([{ name, numPartitions: 1, replicationFactor, configs: settings }])
    const id = created.get(name)!.topicId
    state.topics.set(name, { id, replicationFactor, settings, partitions: [[]], positions: {} })
    return 'done'
  }
}

export async function removeTopic(life: Life, name: string): Promise<void> {
  life.note(`${name} is deleted`)
  await life.admin.deleteTopics([name])
  life.state.topics.delete(name)
  await life.nodes.settle()
}

const deleteTopic: Step = {
  name: 'delete a topic',
  weight: 1,
  async run(life) {
    const picked = life.pickTopic()
    if (picked === undefined) return 'skipped'

    await removeTopic(life, picked.name)
    return 'done'
  }
}

const addPartition: Step = {
  name: 'add a partition',
  weight: 2,
  async run(life) {
    const picked = life.pickTopic()
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    life.note(name)
    topic.partitions.push([])
    await life.admin.createPartitions({ [name]: { totalCount: topic.partitions.length } })
    return 'done'
  }
}

export const topicSteps = [createTopic, deleteTopic, addPartition]
