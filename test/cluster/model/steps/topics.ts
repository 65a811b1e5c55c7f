// Topics are created, grow and are deleted. Names are few, so that they come again.
import type { Scenario, Step } from '../scenario.ts'

const NAMES = ['orders', 'payments', 'prices']
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0.01' }

export const createTopic: Step = {
  name: 'create a topic',
  weight: 2,
  async run(scenario) {
    const { random, state, nodes } = scenario
    const free = NAMES.filter((name) => !state.topics.has(name))
    if (free.length === 0) return 'skipped'

    const name = random.pick(free)
    const settings = random.chance(0.5) ? { ...COMPACTED } : {}
    const replicationFactor = Math.min(random.pick([2, 3]), nodes.brokers.length)
    scenario.note({ name, replicationFactor, settings })

    const created = await scenario.admin.createTopics([
      { name, numPartitions: 1, replicationFactor, configs: settings }
    ])
    const id = created.get(name)!.topicId
    state.topics.set(name, { id, replicationFactor, settings, partitions: [[]], positions: {} })
    return 'done'
  }
}

export async function removeTopic(scenario: Scenario, name: string): Promise<void> {
  scenario.note(`${name} is deleted`)
  await scenario.admin.deleteTopics([name])
  scenario.state.topics.delete(name)
  await scenario.nodes.settle()
}

const deleteTopic: Step = {
  name: 'delete a topic',
  weight: 1,
  async run(scenario) {
    const picked = scenario.pickTopic()
    if (picked === undefined) return 'skipped'

    await removeTopic(scenario, picked.name)
    return 'done'
  }
}

const addPartition: Step = {
  name: 'add a partition',
  weight: 2,
  async run(scenario) {
    const picked = scenario.pickTopic()
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    scenario.note(name)
    topic.partitions.push([])
    await scenario.admin.createPartitions({ [name]: { totalCount: topic.partitions.length } })
    return 'done'
  }
}

export const topicSteps = [createTopic, deleteTopic, addPartition]
