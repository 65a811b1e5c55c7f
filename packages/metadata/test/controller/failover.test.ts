import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerHeartbeatRequest } from '@odradek/protocol'
import { encodeLinkReport } from '../../src/controller/failover/broken-links.ts'
import { shouldHandOver } from '../../src/controller/failover/unreachable-hosts.ts'
import { TestController } from './support.ts'

test('when both ends of a broken link offer to leave, one is fenced and the other stays', () => {
  const controller = new TestController({ brokers: [1, 2, 3] })
  function offerToLeave(brokerId: number, peerId: number): boolean {
    const request = BrokerHeartbeatRequest.create({
      brokerId,
      brokerEpoch: controller.image.brokers.get(brokerId)?.epoch,
      currentMetadataOffset: controller.nextOffset - 1
    })
    const unknownTaggedFields = encodeLinkReport({ unreachable: [peerId], offersToLeave: true })
    return controller.call('brokerHeartbeat', { ...request, unknownTaggedFields }).isFenced
  }

  assert.equal(offerToLeave(1, 2), false, 'the other end has not confirmed the link')
  assert.equal(offerToLeave(2, 1), true)
  assert.equal(offerToLeave(1, 2), false, 'the report of a fenced broker confirms nothing')
})

// Brokers 2 and 3 are fenced, and broker 1 is not.
const handOvers: [title: string, replicas: number[], minIsr: number, voterCount: number, expected: boolean][] = [
  ['a partition has lost two replicas and is unwritable', [1, 2, 3], 2, 3, true],
  ['the partition keeps exactly its minimum ISR', [1, 2, 3], 1, 3, false],
  ['the unwritable partition has lost only one replica', [1, 2], 2, 3, false],
  ['the quorum has two voters', [1, 2, 3], 2, 2, false]
]

for (const [title, replicas, minIsr, voterCount, expected] of handOvers) {
  test(`the controller ${expected ? 'resigns' : 'stays'} if ${title}`, () => {
    const controller = new TestController({ brokers: [1, 2, 3] })
    controller.voters = Array.from({ length: voterCount }, (_, index) => ({ id: index + 1 }))
    controller.createTopic('orders', { assignments: [replicas], configs: { 'min.insync.replicas': String(minIsr) } })
    for (const id of [2, 3]) controller.beat(id, { fence: true })

    assert.deepEqual(controller.partition('orders').isr, [1])
    assert.equal(shouldHandOver(controller.state()), expected)
  })
}
