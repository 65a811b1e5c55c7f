// Finds the queues of a cluster. Topic names only select candidates, because any application may use `X.jobs` and
// `X.jobs.failed`. The settings that a queue's setup writes identify it.
import { type Admin, type ConfigEntry, configResourceKey, type ResourceConfig } from '@odradek/client'
import { failedTopicSettings, findDifferences, KEEP_RECORDS, ownSettings } from '@odradek/client/admin'

type Entries = ReadonlyMap<string, Pick<ConfigEntry, 'value' | 'source'>>

/** Settings are undefined if this user cannot read them. */
interface Candidate {
  readonly group: ResourceConfig | undefined
  /** The jobs topic, and the failed-jobs topic unless it is deleted or hidden. */
  readonly topics: readonly (Entries | undefined)[]
}

export async function listQueueNames(admin: Admin): Promise<string[]> {
  return identifyQueues(admin, (await admin.listTopics()).keys())
}

/** The queues among the `existing` topics. */
export async function identifyQueues(admin: Admin, existing: Iterable<string>): Promise<string[]> {
  const topics = new Set(existing)
  const names = [...topics].flatMap((topic) => /^(.+)\.jobs$/.exec(topic)?.[1] ?? []).sort()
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
  const verdicts = resources.map(([group, ...own]) =>
    classifyCandidate({
      group: configs.get(configResourceKey(group)),
      topics: own.map((topic) => configs.get(configResourceKey(topic))?.entries)
    })
  )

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
  const mayKeepJobs = topics.some((topic) => topic === undefined || hasSettings(topic, KEEP_RECORDS))
  if (!mayKeepJobs) return 'ordinary'
  if (group !== undefined && ownSettings(group).has('share.isolation.level')) return 'queue'
  if (topics.length < 2) return 'ordinary'

  // A queue that was declared or restored as two topics has no group settings until its first use.
  const [jobs, failed] = topics.map(
    (topic) => new Map([...(topic ?? [])].filter(([, { source }]) => source === 'DYNAMIC_TOPIC_CONFIG'))
  )
  if (hasSettings(jobs, KEEP_RECORDS) && hasSettings(failed, failedTopicSettings(failed))) return 'queue'
  return group === undefined || topics.includes(undefined) ? 'unknown' : 'ordinary'
}

function hasSettings(entries: Entries, settings: Record<string, string>): boolean {
  return Object.keys(findDifferences(settings, entries)).length === 0
}
