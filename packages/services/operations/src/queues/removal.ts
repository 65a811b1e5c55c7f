// Empties and deletes queues. Both can be repeated after an interruption.
import { setAsideTopic } from '@odradek/base'
import type { Admin, KafkaError } from '@odradek/client'
import { requireTopicPermission } from '@odradek/client/internal'
import { resultsTopic } from '@odradek/protocol'
import { queueLayout } from '@odradek/queue/internal'
import { requireDeletableTopics, requireGroupPermission } from '../permissions.ts'
import { Refusal } from '../refusal.ts'
import { openExisting, type QueueClients } from './queues.ts'

interface Removal {
  readonly queue: string
  /** Only checks the preconditions. */
  readonly isDryRun: boolean
  /** Also deletes the results topic. Only the user knows whether a topic of that name belongs to the queue. */
  readonly withResults?: boolean
  readonly warn?: (message: string) => void
}

/** Deletes all jobs and schedules. A job that a worker holds still runs, and is stored again if it fails. */
export async function emptyQueue(clients: QueueClients, { queue, isDryRun }: Removal): Promise<void> {
  const { admin } = clients
  const { topic, failedTopic } = queueLayout(queue)
  const topics = await findTopics(clients, queue)
  if (isDryRun) return
  await requireTopicPermission(admin, 'DELETE', [topic, failedTopic])
  await requireDeletableTopics(admin, [...topics.keys()])

  // The topics are cleared in the order in which a job moves through them.
  for (const name of [topic, setAsideTopic(topic), failedTopic]) {
    const partitions = topics.get(name)?.partitions
    if (partitions === undefined) continue

    // The topic of parked jobs is compacted, so it does not support DeleteRecords. Workers create it on demand.
    const deletions = partitions.map(({ partition }) => ({ topic: name, partition, beforeOffset: -1 }))
    if (name === setAsideTopic(topic)) await admin.deleteTopics([name])
    else await admin.deleteRecords(deletions, { cancelDelayed: true })
  }
}

export async function deleteQueue(clients: QueueClients, removal: Removal): Promise<void> {
  const { queue, isDryRun, withResults, warn } = removal
  const { admin } = clients
  const { topic, groupId } = queueLayout(queue)
  const topics = await findTopics(clients, queue, withResults)
  const hasGroup = await requireNoWorkers(admin, queue)
  if (isDryRun) return
  await requireDeletableTopics(admin, [...topics.keys()])
  if (hasGroup) await requireGroupPermission(admin, 'DELETE', [groupId], 'share')

  // Delete the jobs topic after the others, because it identifies the queue. Delete the group last, because finished
  // jobs would run again without it.
  await admin.deleteTopics([...topics.keys()].filter((name) => name !== topic))
  await admin.deleteTopics([topic])
  if (hasGroup) await admin.deleteShareGroups([groupId])
  await deleteGroupSettings(admin, groupId).catch((error: KafkaError) => {
    if (error.code !== 'GROUP_AUTHORIZATION_FAILED') throw error
    warn?.(
      `The settings of the group ${groupId} remain, because deleting them needs DescribeConfigs and AlterConfigs on it`
    )
  })
}

/** Kafka keeps the settings of a deleted group, and a queue has them even if no worker has ever joined. */
async function deleteGroupSettings(admin: Admin, name: string): Promise<void> {
  const [{ entries }] = (await admin.describeConfigs([{ type: 'GROUP', name }])).values()
  const own = [...entries].filter(([, { source }]) => source === 'DYNAMIC_GROUP_CONFIG')
  const ops = own.map(([setting]) => ({ name: setting, op: 'DELETE' as const }))
  if (ops.length > 0) await admin.incrementalAlterConfigs([{ type: 'GROUP', name, ops }])
}

async function findTopics(clients: QueueClients, queue: string, withResults = false) {
  await (await openExisting(clients, queue)).close()
  const { topic, failedTopic } = queueLayout(queue)
  const names = [topic, setAsideTopic(topic), failedTopic, ...(withResults ? [resultsTopic(queue)] : [])]
  const { values, errors } = await clients.admin.describeTopics(names).outcomes()
  throwUnless('UNKNOWN_TOPIC_OR_PARTITION', errors)
  return values
}

/** Resolves to whether the group exists. */
async function requireNoWorkers(admin: Admin, queue: string): Promise<boolean> {
  const { values, errors } = await admin.describeShareGroups([queueLayout(queue).groupId]).outcomes()
  throwUnless('GROUP_ID_NOT_FOUND', errors)
  if (values.values().every(({ members }) => members.length === 0)) return values.size > 0

  throw new Refusal(
    'CONFLICT',
    `Cannot delete the queue ${queue}: its running workers would create it again. Stop them first, or run odradek queue empty ${queue}`
  )
}

function throwUnless(code: string, errors: ReadonlyMap<string, KafkaError>): void {
  for (const error of errors.values()) {
    if (error.code !== code) throw error
  }
}
