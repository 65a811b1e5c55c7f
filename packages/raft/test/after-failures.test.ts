// A failed step leaves nothing behind that holds up the next attempt.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiKey, ErrorCode } from '@odradek/protocol'
import { simulate, watchOpenFiles } from '@odradek/testkit'
import { DEFAULT_QUORUM_SETTINGS } from '../src/quorum-settings.ts'
import { type QuorumMember, SimQuorum } from './support/quorum.ts'

test('a voter is added after another one has not answered', async () => {
  await simulate({ seed: 7 }, async (sim) => {
    const quorum = new SimQuorum(sim, { voters: 1, observers: 2, isDynamic: true, joinsQuorum: false })
    const [leader, present, absent] = quorum.members
    const add = async ({ voter }: QuorumMember): Promise<number> => {
      const { id: voterId, directoryId: voterDirectoryId, endpoints: listeners } = voter
      const request = { clusterId: null, timeoutMs: 1000, voterId, voterDirectoryId, listeners, ackWhenCommitted: true }
      const response = leader.life?.raft.handle(ApiKey.ADD_RAFT_VOTER, request, { apiVersion: 1 })
      return (await sim.complete(response as Promise<{ errorCode: number }>)).errorCode
    }
    quorum.bootAll()
    await quorum.converge(30_000)
    absent.node.kill()
    await sim.run({ maxVirtualMs: 1000 })
    assert.deepEqual([await add(absent), await add(present)], [ErrorCode.REQUEST_TIMED_OUT, ErrorCode.NONE])
  })
})

for (const operation of ['open', 'write', 'sync', 'rename'] as const)
  test(`a fetched snapshot whose ${operation} fails is closed, and fetched again before the fetch timeout`, async () => {
    let hasFailed = false
    const onLog = (line: string): void => {
      hasFailed ||= line.includes('was not fetched')
    }
    await simulate({ seed: 7, onLog }, async (sim) => {
      const quorum = new SimQuorum(sim, { voters: 1, observers: 1, isDynamic: false, joinsQuorum: false })
      const [leader, late] = quorum.members
      quorum.boot(leader, leader.node.world)
      await sim.run({ until: () => (leader.life?.raft.highWatermark ?? 0) > 0, maxVirtualMs: 30_000 })
      await sim.complete(quorum.snapshot(leader))
      const path = /\.checkpoint/
      const openFiles = watchOpenFiles(late.node.world.disk, path)
      late.node.storage.failNext({ operation, path, code: 'EIO' })
      quorum.boot(late, late.node.world)
      await sim.run({ until: () => hasFailed, maxVirtualMs: 30_000 })
      await quorum.converge(DEFAULT_QUORUM_SETTINGS.fetchTimeoutMs / 2)
      assert.deepEqual(openFiles(), [])
    })
  })
