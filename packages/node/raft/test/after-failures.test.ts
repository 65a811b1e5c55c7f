// A failed step leaves nothing behind that holds up the next attempt.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { METADATA_TOPIC } from '@odradek/base'
import { ApiKey, ErrorCode, FetchRequest, FetchSnapshotRequest } from '@odradek/protocol'
import { simulate, watchOpenFiles } from '@odradek/testkit'
import { DEFAULT_QUORUM_SETTINGS } from '../src/quorum-settings.ts'
import { type QuorumMember, SimQuorum } from './support/quorum.ts'

test('a voter is added after another one has not responded', async () => {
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

test('a member that installs a snapshot takes its voters, and a damaged one does not replace its log', async () => {
  let refusals = 0
  const onLog = (line: string): void => {
    if (line.includes('was not fetched: it is damaged')) refusals++
  }
  for (const isDamaged of [false, true])
    await simulate({ seed: 7, onLog }, async (sim) => {
      const quorum = new SimQuorum(sim, { voters: 1, observers: 1, isDynamic: true, joinsQuorum: false })
      const [leader, late] = quorum.members
      quorum.boot(leader, leader.node.world)
      await sim.run({ until: () => (leader.life?.raft.highWatermark ?? 0) > 0, maxVirtualMs: 30_000 })
      await sim.complete(quorum.snapshot(leader))
      const { snapshots } = leader.life ?? assert.fail()
      if (isDamaged) leader.node.storage.flipBit(snapshots.path(snapshots.ids[0]), 70)
      quorum.boot(late, late.node.world)
      await (isDamaged ? sim.run({ until: () => refusals === 2, maxVirtualMs: 30_000 }) : quorum.converge(30_000))
      const { raft, log } = late.life ?? assert.fail()
      assert.deepEqual(
        [raft.membership.voters.length, log.logEndOffset],
        isDamaged ? [0, 0] : [1, snapshots.ids[0].offset]
      )
    })
})

test('records and snapshots come only from the leader of the epoch, and a read that fails is an error', async (t) => {
  await simulate({ seed: 7 }, async (sim) => {
    const quorum = new SimQuorum(sim, { voters: 1, observers: 1, isDynamic: false, joinsQuorum: false })
    quorum.bootAll()
    await quorum.converge(30_000)
    const [leader, observer] = quorum.members
    await sim.complete(quorum.snapshot(leader))
    const { raft, log, snapshots } = leader.life ?? assert.fail()
    const [{ offset, epoch }] = snapshots.ids
    const ask = async ({ life }: QuorumMember, apiKey: number, request: object) => {
      const response = await sim.complete(life?.raft.handle(apiKey, request, { apiVersion: 12 }) ?? assert.fail())
      return Number(/"errorCode":(-?[1-9]\d*)/.exec(JSON.stringify(response))?.[1] ?? 0)
    }
    const rows: [QuorumMember, object, number][] = [
      [leader, {}, ErrorCode.NONE],
      [observer, {}, ErrorCode.NOT_LEADER_OR_FOLLOWER],
      [leader, { currentLeaderEpoch: epoch + 1 }, ErrorCode.UNKNOWN_LEADER_EPOCH],
      [leader, { position: -1 }, ErrorCode.POSITION_OUT_OF_RANGE],
      [
        leader,
        { position: (await sim.complete(snapshots.stat({ offset, epoch }))).size },
        ErrorCode.POSITION_OUT_OF_RANGE
      ]
    ]
    for (const [member, changes, errorCode] of rows) {
      const partitions = [{ currentLeaderEpoch: epoch, snapshotId: { endOffset: offset, epoch }, ...changes }]
      assert.equal(
        await ask(
          member,
          ApiKey.FETCH_SNAPSHOT,
          FetchSnapshotRequest.create({ topics: [{ name: METADATA_TOPIC, partitions }] })
        ),
        errorCode
      )
    }
    quorum.append()
    await quorum.converge(30_000)
    const fetch = (fetchOffset: number) => {
      const partitions = [{ currentLeaderEpoch: epoch, lastFetchedEpoch: epoch, fetchOffset }]
      return ask(leader, ApiKey.FETCH, FetchRequest.create({ topics: [{ topic: METADATA_TOPIC, partitions }] }))
    }
    assert.deepEqual([await fetch(offset), await fetch(-1)], [ErrorCode.NONE, ErrorCode.INVALID_REQUEST])
    const { mock } = t.mock.method(log, 'read', () => Promise.reject(new Error('planned')))
    assert.equal(await fetch(offset), ErrorCode.UNKNOWN_SERVER_ERROR)
    mock.mockImplementation(async () => {
      raft.resign()
      return []
    })
    assert.equal(await fetch(offset), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  })
})
