// Puts into words what a backup leaves out. A problem makes it partial, and a warning does not.
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { type LeftOut, type Manifest, savedLogs } from '../archive/manifest.ts'
import { matchesPattern } from './topics.ts'

/** What a restore loses without each of the coordinators' topics. */
const COSTS = new Map([
  [
    GROUP_METADATA_TOPIC,
    'groups are saved a moment before the records, and may get some of them again after a restore'
  ],
  [TRANSACTION_STATE_TOPIC, 'a transaction of a client before Kafka 4 that commits meanwhile may be restored in part'],
  [SHARE_STATE_TOPIC, 'share groups get all records after their first unfinished one again after a restore']
])

/** Neither partial, nor made with --topic. */
export function isGood(manifest: Manifest): boolean {
  const wantedAll = manifest.leftOut !== undefined && manifest.leftOut.selection === undefined
  return wantedAll && listProblems(manifest).length === 0
}

export function listProblems({ topics, leftOut }: Manifest): string[] {
  const problems: string[] = []
  for (const { topic, partition, failure } of topics.flatMap(savedLogs)) {
    if (failure !== undefined) problems.push(`${topic}-${partition} is not backed up: ${failure.reason}`)
  }
  if (leftOut === undefined) return problems

  for (const { name, reason } of leftOut.topics) {
    if (reason === 'beingRestored') {
      problems.push(`${name} is not backed up, because its restore has not finished. Finish it, or delete the topic.`)
    }
    if (reason !== 'noRight' || COSTS.has(name)) continue
    problems.push(`${name} is not backed up. Grant Read and DescribeConfigs on it, or leave it out with --exclude.`)
  }
  if (leftOut.hiddenTopics === 'unknown' && leftOut.selection === undefined)
    problems.push('ACLs may hide topics from this user. Grant Describe on all topics, or name them with --topic.')

  for (const { group, reason } of leftOut.groups) {
    problems.push(`${group === undefined ? 'Some groups are' : `Group ${group} is`} not backed up: ${reason}`)
  }
  return problems
}

export function listWarnings({ topics, exclusions }: LeftOut): string[] {
  const warnings: string[] = []
  for (const { name } of topics) {
    if (COSTS.has(name)) warnings.push(`Without Read and DescribeConfigs on ${name}, ${COSTS.get(name)}.`)
  }

  const unused = exclusions.filter((pattern) => !topics.some(({ name }) => matchesPattern(name, pattern)))
  return [...warnings, ...unused.map((pattern) => `--exclude ${pattern} matches no topic that can be left out.`)]
}
