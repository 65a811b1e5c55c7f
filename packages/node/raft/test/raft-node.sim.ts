// The driver on a disk that loses power: everything that the core counts as durable survives.
import assert from 'node:assert/strict'
import { ZERO_UUID } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import { MembershipHistory, type RaftLog, RaftNode } from '../src/index.ts'

const FOLDER = '/data/__cluster_metadata-0'

sweepSeeds(
  'the first vote, and its folder, survive a power loss from the first append on',
  { seeds: 30, seedsOnAnySystem: 12 },
  async (sim) => {
    const node = sim.node('a')
    const { world } = node
    await sim.complete(world.disk.mkdir('/data').then(() => world.disk.syncDir('/')))
    await sim.complete(world.disk.mkdir(FOLDER))
    let isAppended = false
    const log: RaftLog = {
      logStartOffset: 0,
      logEndOffset: 0,
      syncedOffset: 0,
      lastEpoch: 0,
      firstEpoch: { epoch: -1, startOffset: 0 },
      sizeInBytes: 0,
      setListener: () => undefined,
      append: () => {
        isAppended = true
      },
      endOffsetForEpoch: () => ({ epoch: -1, endOffset: -1 }),
      truncateTo: async () => undefined,
      read: async () => [],
      updateHighWatermark: () => undefined,
      deleteBefore: async () => undefined,
      restartAt: async () => undefined,
      close: async () => undefined
    }
    const voter = { id: 1, directoryId: ZERO_UUID, endpoints: [], minSupportedVersion: 0, maxSupportedVersion: 1 }
    const ignore = (): void => undefined
    const loaded = await sim.complete(
      RaftNode.load({
        world,
        node: { id: 1, directoryId: ZERO_UUID },
        directory: FOLDER,
        log,
        snapshotEpoch: 0,
        memberships: new MembershipHistory({ offset: -1, membership: { kraftVersion: 0, voters: [voter] } })
      })
    )
    const raft = new RaftNode(loaded, {
      onLeader: ignore,
      onResigned: ignore,
      onHighWatermark: ignore,
      onFailed: (error) => sim.fail(error)
    })
    raft.start()
    await sim.run({ until: () => isAppended })
    node.crash('power-loss')
    const state = await sim.complete(node.restart().disk.readFile(`${FOLDER}/quorum-state`))
    assert.equal((JSON.parse(String(state)) as { leaderEpoch: number }).leaderEpoch, 1)
  }
)
