// Finds the queues of a cluster, from the settings that this user can read.
import { type Admin, type ConfigEntry, configResourceKey } from '@odradek/client'
import { ownSettings } from '@odradek/client/internal'
import { classifyCandidate, findQueueCandidate, queueNames } from '@odradek/protocol'
import { lookUpTopics } from '../cluster/whole-lists.ts'

export async function listQueueNames(admin: Admin): Promise<string[]> {
  return identifyQueues(admin, (await admin.listTopics()).keys())
}

/** The queue whose workers form this group, if this user can see it. */
export async function findQueueOfGroup(admin: Admin, groupId: string): Promise<string | undefined> {
  const name = findQueueCandidate(groupId)?.name
  if (name === undefined || queueNames(name).groupId !== groupId) return undefined

  const { topic, failedTopic } = queueNames(name)
  const { existing } = await lookUpTopics(admin, [topic, failedTopic])
  return (await identifyQueues(admin, existing))[0]
}

/** The queues among the `existing` topics. */
export async function identifyQueues(admin: Admin, existing: Iterable<string>): Promise<string[]> {
  const topics = new Set(existing)
  const names = [...topics]
    .flatMap((topic) => {
      const queue = findQueueCandidate(topic)
      return queue?.topic === topic ? queue.name : []
    })
    .sort()
  if (names.length === 0) return []

  const resources = names
    .map(queueNames)
    .map(({ groupId, topic, failedTopic }) => [
      { type: 'GROUP' as const, name: groupId },
      ...[topic, failedTopic].filter((name) => topics.has(name)).map((name) => ({ type: 'TOPIC' as const, name }))
    ])
  // Separate calls, because a broker without group settings can reject the whole request.
  const described = await Promise.all(
    ['GROUP', 'TOPIC'].map((type) =>
      admin.describeConfigs(resources.flat().filter((each) => each.type === type)).outcomes()
    )
  )
  const configs = new Map(described.flatMap(({ values }) => [...values]))
  const verdicts = resources.map((candidate) => {
    const [group, ...own] = candidate.map((resource) => configs.get(configResourceKey(resource)))
    return classifyCandidate({
      hasGroupIsolation: group && ownSettings(group).has('share.isolation.level'),
      topics: own.map(
        (topic) => topic && { effective: toValues(topic.entries), overrides: toValues(ownSettings(topic)) }
      )
    })
  })

  // Without readable settings, a candidate is protected as a queue unless its group is of another type.
  const groups = verdicts.includes('unknown') ? await admin.listGroups() : []
  const otherGroups = new Set(
    groups.filter(({ type }) => type?.toLowerCase() !== 'share').map(({ groupId }) => groupId)
  )
  return names.filter((name, at) =>
    verdicts[at] === 'unknown' ? !otherGroups.has(queueNames(name).groupId) : verdicts[at] === 'queue'
  )
}

function toValues(entries: ReadonlyMap<string, ConfigEntry>) {
  return Object.fromEntries(Array.from(entries, ([name, { value }]) => [name, value]))
}
