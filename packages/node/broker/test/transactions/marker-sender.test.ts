import { test } from 'node:test'
import { ErrorCode, WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { MarkerSender } from '../../src/transactions/marker-sender.ts'
import { ALL, openAll } from '../support/four-partitions.ts'
import { answering, peersWith } from '../support/peers.ts'
import { fail } from '../support/virtual-node.ts'

test('a marker is repeated for its partition although those of the same topic or number have theirs', async () => {
  const { node, world } = await openAll({ leader: 2 })
  const sent: unknown[] = []
  const leader = answering(WriteTxnMarkersRequest, WriteTxnMarkersResponse, ({ markers }) => {
    sent.push(markers[0].topics)
    return {
      markers: [
        {
          producerId: 7,
          topics: ALL.slice(1).map(({ topic, partition }) => ({
            name: topic,
            partitions: [{ partitionIndex: partition, errorCode: ErrorCode.NONE }]
          }))
        }
      ]
    }
  })
  void new MarkerSender(node, peersWith(leader), fail).write(
    { producerId: 7, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0, transactionVersion: 2 },
    new Map([
      ['events', [0, 1]],
      ['others', [0, 1]]
    ]),
    () => sent.length < 2
  )
  await world.advance(1000)
  assertFields(sent[1], [{ name: 'events', partitionIndexes: [0] }])
})
