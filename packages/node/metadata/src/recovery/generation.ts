// A generation is the period between two recoveries of a cluster's quorum. The first generation is 0. The lost voters
// may have issued offsets, ids and epochs that no survivor has seen, so each generation has its own range for each
// counter. The metadata log offset therefore identifies the generation, and no record or file has to store it.
//
// A node may be recovered without knowing about an earlier recovery. Each node therefore has its own slot in every
// round of generation numbers, so that two nodes never choose the same number.

import type { Uuid } from '@odradek/base'
import { ExtensionValue } from '@odradek/protocol'
import type { MetadataImage } from '../image/metadata-image.ts'

const EPOCHS_PER_GENERATION = 1e6

/** A prime, so that ids such as 100, 200 and 300 get different slots. */
export const GENERATIONS_PER_ROUND = 101

/** Epochs are int32. */
export const GENERATION_MAX = 2100

/** The first offset of the metadata log, which bounds the broker epochs and the producer ids. */
export const firstId = (generation: number): number => generation * ExtensionValue.IDS_PER_GENERATION

const CLOCK_START_MS = Date.UTC(2026, 0, 1)

/**
 * The first producer id for a recovery at `nowMs`. It grows by one per millisecond, and wraps after 28 years. The same
 * files may be recovered twice, and a broker would drop the records of a producer that reuses another producer's id.
 */
export function firstProducerId(generation: number, nowMs: number): number {
  const elapsedMs = Math.max(Math.floor(nowMs) - CLOCK_START_MS, 0)
  return firstId(generation) + (elapsedMs % (0.9 * ExtensionValue.IDS_PER_GENERATION))
}

/** The first epoch of the quorum, and the first leader epoch and partition epoch of every partition. */
export const firstEpoch = (generation: number): number => generation * EPOCHS_PER_GENERATION

export const generationAt = (offsetOrProducerId: number): number =>
  Math.floor(offsetOrProducerId / ExtensionValue.IDS_PER_GENERATION)

export const epochGeneration = (epoch: number): number => Math.floor(Math.max(epoch, 0) / EPOCHS_PER_GENERATION)

export const imageGeneration = (image: MetadataImage): number => generationAt(image.provenance.offset + 1)

/** The first generation whose epochs are far above this one. A cluster may have outgrown its own range. */
export const generationAbove = (epoch: number): number => Math.round(epoch / EPOCHS_PER_GENERATION) + 1

/** The first generation from `lowest` on that belongs to this node. */
export function ownGeneration(node: { nodeId: number; nodeIds: Iterable<number>; lowest: number }): number {
  const slot = findSlot(node.nodeId, node.nodeIds)
  return slot + Math.ceil((node.lowest - slot) / GENERATIONS_PER_ROUND) * GENERATIONS_PER_ROUND
}

/**
 * A node's slot is its id modulo the round size, which works even if two nodes know different members. If several nodes
 * have the same remainder, the lowest id keeps it, and the others take the unused slots, from the last slot down.
 */
function findSlot(nodeId: number, nodeIds: Iterable<number>): number {
  const remainder = (id: number): number => id % GENERATIONS_PER_ROUND
  const sorted = [...new Set([nodeId, ...nodeIds])].sort((a, b) => a - b)
  const byRemainder = Map.groupBy(sorted, remainder)

  const displaced = sorted.filter((id) => byRemainder.get(remainder(id))?.[0] !== id)
  if (!displaced.includes(nodeId)) return remainder(nodeId)

  const slots = Array.from({ length: GENERATIONS_PER_ROUND }, (_, slot) => slot)
  const freeSlots = slots.filter((slot) => !byRemainder.has(slot)).reverse()
  return freeSlots.at(displaced.indexOf(nodeId)) ?? remainder(nodeId)
}

/** True for records of a leader before the last recovery. The metadata may have lost their topic or replica. */
export function predatesRecovery(image: MetadataImage, leaderEpoch: number): boolean {
  const generation = imageGeneration(image)
  return generation > 0 && leaderEpoch < firstEpoch(generation)
}

/**
 * For a leaderless partition: true if none of its replicas survived. The first replica to return may have an old or
 * empty log, so the election waits for all replicas. Only such a partition is leaderless in the first epoch of a
 * generation.
 */
export function awaitsLostNodes(image: MetadataImage, leaderEpoch: number): boolean {
  return leaderEpoch === firstEpoch(imageGeneration(image))
}

/** The incarnation id of a node that a recovery has declared lost, until a node with the same id registers again. */
export const GIVEN_UP_INCARNATION: Uuid = 'OdradekGivenUpNodeAAAA'

export const isGivenUp = (node: { readonly incarnationId: Uuid }): boolean =>
  node.incarnationId === GIVEN_UP_INCARNATION
