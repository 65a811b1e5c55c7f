// Rules of job ids that depend on order: that of the commands in one batch, and that of the releases in the log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, encodeBatch, JOB_ID_HEADER, toCommandHeaders } from '@odradek/protocol'
import { PartitionDelivery } from '../../../src/queue/delivery/partition-delivery.ts'
import { VirtualNode } from '../../support/virtual-node.ts'

async function openQueue() {
  const node = await VirtualNode.open()
  const { world } = node
  const partition = Object.assign(await node.addReplica({ replicas: [1] }), { topic: 'sync.jobs' })
  let delivery = new PartitionDelivery(world, partition)
  await world.advance(0)

  return {
    world,
    jobs: () => delivery.jobs ?? assert.fail('the ids are not loaded'),
    /** Appends the commands in one batch. */
    send(id: string, commands: readonly string[]) {
      const now = world.clock.now()
      const records = commands.map((command) => ({
        value: command,
        headers: [{ key: JOB_ID_HEADER, value: id }, ...toCommandHeaders(command)]
      }))
      const { errorCode } = delivery.append(encodeBatch({ timestamp: now, records }), { origin: 'client', now })
      assert.equal(errorCode, ErrorCode.NONE)
    },
    /** Asks for jobs on behalf of a group that has received and finished all records before `deliveredEnd`. */
    async fetch(deliveredEnd: number) {
      const isFinished = (offset: number) => offset < deliveredEnd
      const end = delivery.releases?.ask({ deliveredEnd, isFinished, isAvailable: (offset) => !isFinished(offset) }, 10)
      await world.advance(100)
      end?.()
    },
    async elect() {
      delivery.close()
      delivery = new PartitionDelivery(world, partition)
      await world.advance(100)
    }
  }
}

test('a schedule that is cancelled and declared again in one batch starts a new interval', async () => {
  const { world, jobs, send } = await openQueue()
  send('a', ['every 60000'])
  await world.advance(10_000)

  send('a', ['cancel', 'every 60000'])
  assert.equal(jobs().find('a').schedule?.dueMs, Math.floor(world.clock.now()) + 60_000)
})

test('a new leader ends a finished job, even if an id that first ran before it is released again', async () => {
  const { jobs, send, fetch, elect } = await openQueue()
  send('a', ['keep'])
  send('b', ['keep'])
  await fetch(0)
  const deliveredEnd = (jobs().running.get('b') ?? assert.fail('b was not released')) + 1
  send('a', ['keep'])
  await fetch(deliveredEnd)

  await elect()
  await fetch(deliveredEnd)
  assert.deepEqual([...jobs().running.keys()], ['a'])
})
