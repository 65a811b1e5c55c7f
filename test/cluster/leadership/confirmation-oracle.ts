// Checks L8 in every simulated cluster: a write or deletion succeeds only while its replica leads, and a coordinator
// hears only a leader's high watermark. It judges each result at the moment of its delivery, and does not influence
// the run.
import type { BrokerServer } from '@odradek/broker'
import { ErrorCode } from '@odradek/protocol'
import type { Simulation } from '@odradek/world/sim'
import type { OffsetWaiter } from '../../../packages/node/broker/src/replica/offset-waiters.ts'
import type { Partition } from '../../../packages/node/broker/src/replica/partition.ts'

const WAITS = [
  ['whenCommitted', 'leaveCommit', 'a write'],
  ['whenLeaderAcked', 'leaveWrite', 'an acks=1 write'],
  ['whenDeleted', 'leaveDeletion', 'a deletion']
] as const

/** Watches the broker's present and future replicas. */
export function watchConfirmations(sim: Simulation, { nodeId, replicas }: BrokerServer): void {
  const watch = (partition: Partition): void =>
    onConfirmation(partition, (what) => {
      if (partition.isLeader) return
      sim.fail(new Error(`L8: broker ${nodeId} confirms ${what} as a follower of ${partition.log.name}`))
    })

  for (const partition of replicas.partitions()) watch(partition)
  const add = replicas.add.bind(replicas)
  replicas.add = (partition) => {
    watch(partition)
    add(partition)
  }
}

function onConfirmation(partition: Partition, check: (what: string) => void): void {
  for (const [when, leave, what] of WAITS) {
    const [wait, endWait] = [partition[when].bind(partition), partition[leave].bind(partition)]
    const watched = new WeakMap<OffsetWaiter, OffsetWaiter>()
    partition[leave] = (waiter) => endWait(watched.get(waiter) ?? waiter)
    partition[when] = (offset, waiter) => {
      const checked = (errorCode: number): void => {
        if (errorCode === ErrorCode.NONE) check(`${what} up to offset ${offset}`)
        waiter(errorCode)
      }
      watched.set(waiter, checked)
      wait(offset, checked)
    }
  }

  const listen = partition.listen.bind(partition)
  partition.listen = (listener) =>
    listen({
      onLost: () => listener.onLost(),
      onHighWatermark(offset) {
        check(`the high watermark ${offset}`)
        listener.onHighWatermark(offset)
      }
    })
}
