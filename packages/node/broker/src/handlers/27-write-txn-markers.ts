// WriteTxnMarkers, sent by the transaction coordinator, and by administrators that abort a hanging transaction.

import { type Input, WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '@odradek/protocol'
import { ALTER, CLUSTER_ACTION, needsCluster, unlessCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { writeMarker } from '../transactions/write-marker.ts'

type Marker = WriteTxnMarkersRequest['markers'][number]
type Topic = Marker['topics'][number]
type MarkerResult = Input<WriteTxnMarkersResponse['markers'][number]>

export const writeTxnMarkersHandler = defineHandler<BrokerContext, WriteTxnMarkersRequest, WriteTxnMarkersResponse>(
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse,
  async (broker, request) => ({
    markers: await Promise.all(request.markers.map((marker) => handleMarker(broker, marker)))
  }),
  {
    access: unlessCluster(ALTER, needsCluster(CLUSTER_ACTION)),
    failure: (request, errorCode) => ({
      markers: request.markers.map(({ producerId, topics }) => ({
        producerId,
        topics: topics.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode }))
        }))
      }))
    })
  }
)

async function handleMarker(broker: BrokerContext, marker: Marker): Promise<MarkerResult> {
  const { producerId, producerEpoch, transactionResult: isCommit, coordinatorEpoch, transactionVersion } = marker
  const end = { producerId, producerEpoch, isCommit, coordinatorEpoch, transactionVersion }
  const writeTopic = async ({ name, partitionIndexes }: Topic) => ({
    name,
    partitions: await Promise.all(
      partitionIndexes.map(async (partitionIndex) => ({
        partitionIndex,
        errorCode: await writeMarker(broker, end, name, partitionIndex)
      }))
    )
  })
  return { producerId, topics: await Promise.all(marker.topics.map(writeTopic)) }
}
