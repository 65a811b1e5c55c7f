// Asks for the rights that the last steps of a restore need, before its topics exist. A broker checks the right first,
// so each request is sent for a partition that no topic has, or only to be validated.
import { KafkaError } from '@odradek/client'
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
  ErrorCode,
  ExtensionValue,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  OffsetCommitRequest,
  OffsetCommitResponse
} from '@odradek/protocol'
import type { Position } from '../archive/manifest.ts'
import type { Job } from '../job.ts'

const ANY_BROKER = { anyNode: true } as const
const TOPIC_RESOURCE = 2
const LAST_COMMIT_BY_NAME = 9

const withoutPartition = (name: string) => ({
  name,
  partitions: [{ partitionIndex: ExtensionValue.RESTORE_PROBE_PARTITION }]
})

function check(errorCode: number, needed: { topic: string; right: string; group?: string }): void {
  const isOfGroup = errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED
  if (!isOfGroup && errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) return

  const resource = isOfGroup ? `the group ${needed.group}` : 'the topic'
  const message = `${needed.topic} cannot be restored: this needs ${needed.right} on ${resource}`
  throw new KafkaError(errorCode, { message })
}

export async function checkMayConfigure({ cluster }: Job, names: readonly string[]): Promise<void> {
  const resources = names.map((resourceName) => ({ resourceType: TOPIC_RESOURCE, resourceName }))
  const request = { resources, validateOnly: true }
  const { responses } = await cluster.call(
    ANY_BROKER,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
    request
  )

  for (const { errorCode, resourceName } of responses) check(errorCode, { topic: resourceName, right: 'AlterConfigs' })
}

export async function checkMayDeleteRecords({ cluster }: Job, names: readonly string[]): Promise<void> {
  if (names.length === 0) return

  const request = { topics: names.map(withoutPartition) }
  const { topics } = await cluster.call(ANY_BROKER, DeleteRecordsRequest, DeleteRecordsResponse, request)

  for (const { name, partitions } of topics) check(partitions[0].errorCode, { topic: name, right: 'Delete' })
}

/** Share groups need the same rights as the others. */
export async function checkMayCommit({ cluster }: Job, positions: readonly Position[]): Promise<void> {
  for (const [group, own] of Map.groupBy(positions, (position) => position.group)) {
    const request = { groupId: group, topics: [...new Set(own.map(({ topic }) => topic))].map(withoutPartition) }
    const options = { maxVersion: LAST_COMMIT_BY_NAME }
    const { topics } = await cluster.call(ANY_BROKER, OffsetCommitRequest, OffsetCommitResponse, request, options)

    for (const { name, partitions } of topics) check(partitions[0].errorCode, { topic: name, right: 'Read', group })
  }
}
