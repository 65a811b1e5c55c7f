// Fetches committed offsets from the coordinators: for share groups, and for all groups if the user may not read
// __consumer_offsets.
import { GROUP_METADATA_TOPIC } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { explainError } from '@odradek/client/internal'
import { findGroupGap } from '@odradek/operations/whole-lists'
import type { LeftOut, Manifest, Position } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { UNAVAILABLE_MS } from './cut.ts'
import type { FoundTopics } from './topics.ts'

interface Groups extends Pick<Manifest, 'sharePositions' | 'groupPositions'> {
  readonly failures: LeftOut['groups']
}

export async function readGroups({ admin }: Job, { topics, leftOut }: FoundTopics): Promise<Groups> {
  const options = { timeoutMs: UNAVAILABLE_MS }
  const lacksOffsetsLog = leftOut.topics.some(({ name }) => name === GROUP_METADATA_TOPIC)
  const failures: LeftOut['groups'][number][] = []

  const groups = await admin.listGroups(options).catch((error: unknown) => {
    if (!(error instanceof KafkaError && error.retriable)) throw error
    failures.push({ reason: error.message })
    return []
  })
  // If __consumer_offsets is copied, an unavailable coordinator already shows up as a failed partition.
  const gap = lacksOffsetsLog ? await findGroupGap(admin) : undefined
  if (gap !== undefined) failures.push({ reason: gap.why })

  const shareIds = groups.filter(({ type }) => type?.toLowerCase() === 'share').map(({ groupId }) => groupId)
  const otherIds = groups.map(({ groupId }) => groupId).filter((id) => lacksOffsetsLog && !shareIds.includes(id))
  const shared = await admin.listShareGroupOffsets(shareIds, options).outcomes()
  const committed = await admin.listConsumerGroupOffsets(otherIds, options).outcomes()
  for (const [group, error] of [...shared.errors, ...committed.errors]) {
    failures.push({ group, reason: explainError(error) })
  }

  const sharePositions = [...shared.values].flatMap(([group, offsets]) =>
    present(offsets).map(({ topic, partition, startOffset }) => ({ group, topic, partition, offset: startOffset }))
  )
  const groupPositions = [...committed.values].flatMap(([group, { offsets }]) =>
    present(offsets).map(({ topic, partition, offset, metadata }) => ({ group, topic, partition, offset, metadata }))
  )
  const names = new Set(topics.map(({ saved }) => saved.name))
  const isSaved = ({ topic, offset }: Position) => names.has(topic) && offset >= 0
  return {
    sharePositions: sharePositions.filter(isSaved),
    groupPositions: lacksOffsetsLog ? groupPositions.filter(isSaved) : undefined,
    failures
  }
}

const present = <T>(offsets: ReadonlyMap<string, T | null>): T[] => [...offsets.values()].filter((at) => at !== null)
