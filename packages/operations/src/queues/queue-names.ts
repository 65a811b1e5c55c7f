// Finds the queues of a cluster. Topic names only select candidates, because any application may use `X.jobs` and
// `X.jobs.failed`. The settings that a queue's setup writes identify it.
import { type Admin, configResourceKey, type ResourceConfig } from '@odradek/client'
import { findDifferences, KEEP_RECORDS, ownSettings } from '@odradek/client/admin'

/** Settings are undefined if this user cannot read them. */
interface Candidate {
  readonly group: ResourceConfig | undefined
  /** The jobs topic, and the topic of failed jobs unless it is deleted or hidden. */
  readonly topics: readonly (ResourceConfig | undefined)[]
}

export async function listQueueNames(admin: Admin): Promise<string[]> {
  const topics = await admin.listTopics()
  const names = [...topics.keys()].flatMap((topic) => /^(.+)\.jobs$/.exec(topic)?.[1] ?? []).sort()
  if (names.length === 0) return []

  const resources = names.map((queue) => [
    { type: 'GROUP' as const, name: `${queue}.jobs` },
    ...[`${queue}.jobs`, `${queue}.jobs.failed`]
      .filter((name) => topics.has(name))
      .map((name) => ({ type: 'TOPIC' as const, name }))
  ])
  // Separate calls, because a broker without group settings can reject the whole request.
  const described = await Promise.all(
    ['GROUP', 'TOPIC'].map((type) =>
      admin.describeConfigs(resources.flat().filter((each) => each.type === type)).outcomes()
    )
  )
  const configs = new Map(described.flatMap(({ values }) => [...values]))
  const verdicts = resources.map((own) => {
    const [group, ...topics] = own.map((resource) => configs.get(configResourceKey(resource)))
    return classifyCandidate({ group, topics })
  })

  // Without readable settings, a candidate is protected as a queue unless its group is of another type.
  const groups = verdicts.includes('unknown') ? await admin.listGroups() : []
  const otherGroups = new Set(
    groups.filter(({ type }) => type?.toLowerCase() !== 'share').map(({ groupId }) => groupId)
  )
  return names.filter((name, at) =>
    verdicts[at] === 'unknown' ? !otherGroups.has(`${name}.jobs`) : verdicts[at] === 'queue'
  )
}

function classifyCandidate({ group, topics }: Candidate): 'queue' | 'ordinary' | 'unknown' {
  // One topic suffices, because an operator may have changed the retention of the other.
  const mayKeepJobs = topics.some((topic) => topic === undefined || keepsRecords(topic.entries))
  if (!mayKeepJobs) return 'ordinary'
  if (group !== undefined && ownSettings(group).has('share.isolation.level')) return 'queue'
  if (topics.length < 2) return 'ordinary'

  // A queue that was declared or restored as two topics has no group settings until its first use.
  if (topics.every((topic) => topic !== undefined && keepsRecords(ownSettings(topic)))) return 'queue'
  return group === undefined || topics.includes(undefined) ? 'unknown' : 'ordinary'
}

function keepsRecords(entries: ResourceConfig['entries']): boolean {
  return Object.keys(findDifferences(KEEP_RECORDS, entries)).length === 0
}
