// A member of a share group that sends single requests, for tests of the broker's side.
import assert from 'node:assert/strict'
import * as kafka from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import type { OffsetRange } from '../../src/share/shared-records.ts'
import type { RawClient } from './raw-client.ts'
import type { TestBroker } from './test-broker.ts'

interface MemberOptions {
  /** Also the name of the group. */
  readonly topic: string
  readonly memberId?: string
  /** False for a member as Apache Kafka's client is one. */
  readonly isWorker?: boolean
  readonly startMs?: number
}

const UNSEEN = [kafka.extensionField(kafka.ExtensionTag.SHARE_UNSEEN)]

/** Joins the group, and resolves when the member has an assignment. It reads partition 0. */
export async function joinShareGroup(broker: TestBroker, options: MemberOptions) {
  const { topic, memberId = 'first', isWorker = true, startMs = 0 } = options
  const [fetches, others] = [await broker.connect(), await broker.connect()]
  const member = { groupId: topic, memberId }
  const unknownTaggedFields = isWorker ? [kafka.shareWorkerField(startMs)] : []
  const heartbeats = await join(others, { ...member, subscribedTopicNames: [topic], unknownTaggedFields })
  const [{ topicId, partitions }] = heartbeats.at(-1)?.assignment?.topicPartitions ?? []
  let epoch = 0

  async function fetch(maxRecords: number, { maxWaitMs = 20_000, minBytes = 1 } = {}) {
    const response = await fetches.call(kafka.ShareFetchRequest, kafka.ShareFetchResponse, 2, {
      ...member,
      shareSessionEpoch: epoch++,
      shareAcquireMode: 1,
      minBytes,
      maxRecords,
      maxWaitMs,
      topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }],
      unknownTaggedFields
    })
    assert.equal(response.errorCode, kafka.ErrorCode.NONE)

    const partition = response.responses.at(0)?.partitions[0]
    const batches = kafka.iterateBatches(partition?.records ?? Buffer.alloc(0))
    for (const batch of batches) batch.ensureValid()
    const records = batches.flatMap((batch) => kafka.decodeRecords(batch))
    const values = records.map(({ value }) => String(value))
    return { isListed: partition !== undefined, acquired: partition?.acquiredRecords ?? [], records, values }
  }

  async function acknowledge(ranges: readonly OffsetRange[], acknowledgeTypes: number[], { isUnseen = false } = {}) {
    const acknowledgementBatches = ranges.map((range) => ({
      ...range,
      acknowledgeTypes,
      unknownTaggedFields: isUnseen ? UNSEEN : []
    }))
    const { responses } = await others.call(kafka.ShareAcknowledgeRequest, kafka.ShareAcknowledgeResponse, 2, {
      ...member,
      shareSessionEpoch: epoch++,
      topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    })
    assert.equal(responses[0].partitions[0].errorCode, kafka.ErrorCode.NONE)
  }

  async function closeSession({ isUnseen = false } = {}) {
    const body = { ...member, shareSessionEpoch: -1, unknownTaggedFields: isUnseen ? UNSEEN : [] }
    await others.call(kafka.ShareAcknowledgeRequest, kafka.ShareAcknowledgeResponse, 2, body)
    epoch = 0
  }

  return { heartbeats, partitions, fetch, acknowledge, closeSession }
}

/** Returns the successful responses, up to the first with partitions. */
async function join(client: RawClient, body: kafka.Input<kafka.ShareGroupHeartbeatRequest>) {
  const heartbeats: kafka.ShareGroupHeartbeatResponse[] = []
  await client.call(kafka.FindCoordinatorRequest, kafka.FindCoordinatorResponse, 3, { key: body.groupId })

  await eventually(async () => {
    const request = { ...body, memberEpoch: heartbeats.at(-1)?.memberEpoch ?? 0 }
    const response = await client.call(kafka.ShareGroupHeartbeatRequest, kafka.ShareGroupHeartbeatResponse, 1, request)
    if (response.errorCode === kafka.ErrorCode.NONE) heartbeats.push(response)
    assert.ok(response.assignment?.topicPartitions.length)
  })
  return heartbeats
}
