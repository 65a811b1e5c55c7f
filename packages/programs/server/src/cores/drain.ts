// The steps with which a node's first broker removes the brokers of surplus cores. All progress is stored in the
// cluster metadata, so any step can be repeated after a crash. A step resolves to a description of the remaining work,
// or to undefined when done.
import { counted } from '@odradek/base'
import type { BrokerServer } from '@odradek/broker'
import { hasUncordonedDirectory, isActive } from '@odradek/metadata'
import { planDrain } from '@odradek/placement'
import { AlterPartitionReassignmentsRequest, ErrorCode, errorByCode, UnregisterBrokerRequest } from '@odradek/protocol'

/** Limits concurrent reassignments, because a partition takes twice its disk space while it moves. */
const MOVING_MAX = 8

type RemainingWork = Promise<string | undefined>

async function readPartitions(server: BrokerServer, brokerIds: readonly number[]) {
  await server.whenMetadataApplied()
  const all = [...server.image.topics()].flatMap(({ name: topic, partitions }) =>
    Array.from(partitions, ({ replicas, addingReplicas, removingReplicas }, partition) => {
      const isMoving = addingReplicas.length + removingReplicas.length > 0
      return { topic, partition, replicas, bytes: 0, isMoving }
    })
  )
  const { held = [], others = [] } = Object.groupBy(all, ({ replicas }) =>
    replicas.some((id) => brokerIds.includes(id)) ? 'held' : 'others'
  )
  const remainder = held.length === 0 ? undefined : `${counted(held.length, 'partition')} must still move`
  return { held, others, remainder }
}

function describeRejection(
  responses: readonly { errorCode: number; errorMessage: string | null }[]
): string | undefined {
  const failed = responses.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  return failed && `the controller refuses with ${errorByCode(failed.errorCode).name} ${failed.errorMessage ?? ''}`
}

export async function drain(server: BrokerServer, brokerIds: readonly number[]): RemainingWork {
  const { held, others, remainder } = await readPartitions(server, brokerIds)
  const waiting = held.filter(({ isMoving }) => !isMoving)
  const next = waiting.slice(0, Math.max(0, MOVING_MAX - (held.length - waiting.length)))
  if (next.length === 0) return remainder
  const staying = [...server.image.brokers.values()]
    .filter(({ id }) => !brokerIds.includes(id))
    .map((broker) => ({
      id: broker.id,
      rack: broker.rack ?? undefined,
      // Another node's draining cores look like the least loaded brokers, but the controller rejects replicas on them.
      isClosed: !isActive(broker) || !hasUncordonedDirectory(broker)
    }))
  const moves = planDrain([...next, ...others], staying, brokerIds)
  const topics = Array.from(
    Map.groupBy(moves, ({ topic }) => topic),
    ([name, own]) => ({
      name,
      partitions: own.map(({ partition, to }) => ({ partitionIndex: partition, replicas: [...to] }))
    })
  )
  const request = AlterPartitionReassignmentsRequest.create({ topics })
  const response = await server.callController('alterPartitionReassignments', request)
  return describeRejection([response, ...response.responses.flatMap(({ partitions }) => partitions)]) ?? remainder
}

/** Call after the brokers have stopped. Checks again for partitions that were assigned to them since the drain. */
export async function unregister(server: BrokerServer, brokerIds: readonly number[]): RemainingWork {
  const { remainder } = await readPartitions(server, brokerIds)
  if (remainder !== undefined) return remainder
  for (const brokerId of brokerIds) {
    const response = await server.callController('unregisterBroker', UnregisterBrokerRequest.create({ brokerId }))
    const refused =
      response.errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED ? undefined : describeRejection([response])
    if (refused !== undefined) return refused
  }
  await server.whenMetadataApplied()
  // Only a metadata image without these brokers is guaranteed to include every partition ever assigned to them.
  if (brokerIds.some((id) => server.image.brokers.has(id))) return 'the metadata of this node lags'
  return (await readPartitions(server, brokerIds)).remainder
}
