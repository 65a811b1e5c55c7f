// Reads all that a restore will need of one backup, so that damage and other gaps are known before it writes.
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import { findTopic, offsetCount } from '../archive/manifest.ts'
import { runStep } from '../steps.ts'
import { describeBackup } from './history.ts'
import { findLogsAtTime, type LogAtTime } from './log-at-time.ts'
import type { Planning } from './options.ts'
import { scanPieces } from './pieces.ts'
import { findListedPositions, type GroupPosition, replayPositions } from './positions.ts'
import { Commits, Selection } from './selection.ts'
import { replayShareStates } from './share-states.ts'
import type { Source } from './sources.ts'

export interface Contents {
  readonly selections: readonly Selection<LogAtTime>[]
  readonly positions: readonly GroupPosition[]
}

/** All sources have the same manifest. */
export async function scanBackup(planning: Planning, sources: readonly Source[]): Promise<Contents> {
  const [{ manifest }] = sources
  const commits = await readCommits(planning, sources[0])
  const select = (logs: LogAtTime[]) => logs.map((log) => new Selection(log, commits))

  const selections: Selection<LogAtTime>[] = []
  for (const source of sources) selections.push(...select(await findLogsAtTime(planning, source)))
  const ofConsumers = select(await findCoordinatorLogs(planning, sources[0], GROUP_METADATA_TOPIC))
  const ofShares = select(await findCoordinatorLogs(planning, sources[0], SHARE_STATE_TOPIC))

  const items = [...selections, ...ofConsumers, ...ofShares]
  const step = { step: 'Verifying', items, size: ({ log }: Selection) => offsetCount(log) }
  await runStep(planning.reporter, step, async (visitor, advance) => {
    visitor.log.pieces = await scanPieces(planning, visitor.log.pieces, { visitor, advance })
  })
  for (const selection of items) selection.settle()

  for (const { log } of selections) reportLoss(planning, log)
  for (const selection of items) reportOverlaps(planning, selection)
  reportLimits(planning, sources)

  const topics = sources.map(({ topic }) => topic)
  const positions: GroupPosition[][] = []
  for (const selection of ofConsumers) positions.push(await replayPositions(planning, selection, topics))
  for (const selection of ofShares) positions.push(await replayShareStates(planning, selection, topics))
  for (const source of sources) {
    if (manifest.groupPositions !== undefined) positions.push(findListedPositions(planning, source, 'groupPositions'))
    if (ofShares.length === 0) positions.push(findListedPositions(planning, source, 'sharePositions'))
  }
  return { selections, positions: positions.flat() }
}

/** Records that were removed from such a log count only where a position depends on them, which its replay decides. */
async function findCoordinatorLogs(planning: Planning, source: Source, name: string): Promise<LogAtTime[]> {
  const topic = findTopic(source.manifest, name)
  const logs = topic === undefined ? [] : await findLogsAtTime(planning, { ...source, topic })

  for (const log of logs.filter(({ endsEarly }) => endsEarly)) reportLoss(planning, log)
  return logs
}

async function readCommits(planning: Planning, source: Source): Promise<Commits> {
  const commits = new Commits(source.asOfMs)

  for (const log of await findCoordinatorLogs(planning, source, TRANSACTION_STATE_TOPIC)) {
    const fromOffset = source.asOfMs === Infinity ? log.cutOffset : 0
    const pieces = log.pieces.map((piece) => ({ ...piece, startOffset: Math.max(piece.startOffset, fromOffset) }))
    await scanPieces(planning, pieces, { visitor: { add: (batch: RecordBatch) => commits.addDecisions(log, [batch]) } })
  }
  return commits
}

function reportLoss({ gaps }: Planning, { topic, partition, loss }: LogAtTime): void {
  if (loss !== undefined) gaps.add(`${topic}-${partition} ${loss}.`)
}

function reportOverlaps({ gaps }: Planning, { log, overlapping }: Selection): void {
  for (const offset of overlapping) {
    gaps.addDamage(
      `The backup mixes two histories of ${log.topic}-${log.partition}: this costs the batch that ends at ${offset}.`
    )
  }
}

/** Adds the gaps that the manifest shows: it ends before the wanted time, or lacks groups. */
function reportLimits({ gaps, options }: Planning, sources: readonly Source[]): void {
  const [{ manifest }] = sources

  if (options.asOfMs !== undefined && manifest.timeMs < options.asOfMs) {
    const names = sources.map(({ topic }) => topic.name).join(', ')
    gaps.add(`Nothing between ${describeBackup(manifest)} and that time is saved of ${names}.`)
  }

  for (const { group, reason } of manifest.leftOut?.groups ?? []) {
    if (group !== undefined && options.skippedGroups?.includes(group)) continue
    gaps.add(`Backup ${manifest.number} lacks the positions of ${group ?? 'some groups'}: ${reason}`)
  }
}
