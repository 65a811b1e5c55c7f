import { createPrng, type Prng, randomUuid } from '@odradek/base'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import type { World } from '@odradek/world'
import { createMemoryDisk, createNodeWorld } from '@odradek/world/node'
import { type LogSegmentData, openRemoteStorage, type RemoteSegment, type RemoteStorage } from '../src/index.ts'

export const topicIdPartition = { topicId: 'u3Xk0b7rQ_qk1c9Jv2m8Zw', topic: 'ledger', partition: 7 }
export const { signal } = new AbortController()

export function createSegment(prng: Prng, fields: Partial<RemoteSegment> = {}): RemoteSegment {
  return {
    type: 'segment',
    topicIdPartition,
    brokerId: 2,
    eventTimestampMs: 1_700_000_000_001,
    segmentId: randomUuid((size) => prng.bytes(size)),
    startOffset: 100,
    endOffset: 199,
    maxTimestampMs: 1_700_000_000_000,
    leaderEpochs: [{ leaderEpoch: 0, startOffset: 100 }],
    sizeInBytes: 1,
    customMetadata: null,
    state: 'COPY_SEGMENT_STARTED',
    isTxnIndexEmpty: false,
    ...fields
  }
}

/** A segment whose bytes can be compressed, and differ at every position that a wrong range would return. */
export function createSegmentData(seed: number, sizeInBytes: number, { hasTxnIndex = true } = {}) {
  const prng = createPrng(seed)
  const log = Buffer.alloc(sizeInBytes, prng.bytes(1009))
  const indexes = {
    offset: prng.bytes(16),
    timestamp: prng.bytes(24),
    producerSnapshot: prng.bytes(10),
    leaderEpoch: Buffer.from('0\n1\n0 100\n'),
    transaction: prng.bytes(hasTxnIndex ? 34 : 0)
  }
  const data: LogSegmentData = {
    readLog: async (position, target) => void log.copy(target, 0, position),
    indexes
  }
  return { segment: createSegment(prng, { sizeInBytes, isTxnIndexEmpty: !hasTxnIndex }), data, log }
}

/** Its disk is in memory, and its timers do not wait. */
export function createWorld(changes: Partial<World> = {}): World {
  const world = createNodeWorld({ disk: createMemoryDisk(), logLevel: 'OFF' })
  const schedule: World['timers']['schedule'] = (delayMs, callback) =>
    world.timers.schedule(delayMs < 1000 ? 0 : delayMs, callback)
  return { ...world, timers: { ...world.timers, schedule }, ...changes }
}

/** `settings` are without their prefix. */
export function openStorage(world: World, className: string, settings: Record<string, string>): Promise<RemoteStorage> {
  const properties = {
    ...developmentProperties({ port: 9092, dataDir: '/data' }),
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.manager.class.name': className,
    ...Object.fromEntries(Object.entries(settings).map(([name, value]) => [`rsm.config.${name}`, value]))
  }
  return openRemoteStorage(loadBrokerConfig({ properties }).config, world)
}
