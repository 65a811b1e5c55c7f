// Reads every byte that a restore will need, so that damage and other gaps are known before it writes.
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import { findTopic, offsetCount } from '../../archive/manifest.ts'
import type { Job } from '../../job.ts'
import { runStep } from '../../steps.ts'
import type { Context, Inputs } from '../plan/context.ts'
import type { GroupPosition } from '../plan/groups.ts'
import type { Scan, TopicScan } from '../plan/plan.ts'
import { retentionLimit } from '../plan/roll-forward.ts'
import { encodeJobs, Selection } from '../plan/selection.ts'
import type { Source } from '../plan/sources.ts'
import { KEEP_EVERYTHING, type Layout, type Target } from '../plan/targets.ts'
import { Commits } from '../plan/transactions.ts'
import { findCleanedQueue, readLogs } from './evidence.ts'
import { countParkedJobs } from './parked-jobs.ts'
import { scanPieces } from './pieces.ts'
import { listPositions, replayPositions } from './positions.ts'
import { recoverJobs } from './queues.ts'
import { prepareSchemaScan, type SchemaFinder } from './schema-uses.ts'

interface ScanContext extends Context, Pick<Job, 'archive' | 'reporter'> {
  readonly finders: ReadonlyMap<string, SchemaFinder>
  readonly topics: Map<string, TopicScan>
}

/** Two plans with the same key can share a scan. */
export function scanKey({ options }: Inputs, { targets }: Layout): string {
  const keys = targets.map(({ source, effective }) => [
    source.topic.name,
    source.manifest.number,
    effective['retention.ms']
  ])
  return JSON.stringify([keys, options.includesDeleted, options.undeletedTopics ?? []])
}

export async function scanBackups(job: Job, inputs: Inputs, layout: Layout): Promise<Scan> {
  const { finders, finish } = await prepareSchemaScan(job, inputs, layout)
  const scanning: ScanContext = { ...job, ...inputs, finders, topics: new Map(), findings: [] }
  for (const targets of Map.groupBy(layout.targets, ({ source }) => source.manifest).values()) {
    await scanBackup(scanning, targets)
  }

  const findings = [scanning, ...finders.values()].flatMap((each) => each.findings)
  return { topics: scanning.topics, schemas: finish(), findings }
}

/** All targets come from the same backup. */
async function scanBackup(scanning: ScanContext, targets: readonly Target[]): Promise<void> {
  const { archive, cluster } = scanning
  const [{ source: first }] = targets
  const commits = await readCommits(scanning, first)

  const selections: Selection[][] = []
  for (const target of targets) {
    const expiredMs = cluster.nowMs - retentionLimit(target.effective, 'retention.ms')
    selections.push((await readLogs(archive, scanning, target)).map((log) => new Selection(log, commits, expiredMs)))
  }
  const offsetLogs = await readCoordinatorLogs(scanning, first, GROUP_METADATA_TOPIC)
  const shareLogs = await readCoordinatorLogs(scanning, first, SHARE_STATE_TOPIC)
  const coordinators = [...offsetLogs, ...shareLogs].map((log) => new Selection(log, commits))
  await select(scanning, [...selections.flat(), ...coordinators])

  const topics = targets.map(({ source }) => source.topic)
  const replayed: GroupPosition[][] = []
  for (const selection of coordinators) replayed.push(await replayPositions(archive, selection, topics))
  const byTopic = Map.groupBy(replayed.flat(), ({ topic }) => topic)

  for (const [index, { source }] of targets.entries()) {
    const positions = [
      ...(byTopic.get(source.topic.name) ?? []),
      ...(offsetLogs.length === 0 ? listPositions(source, 'groupPositions') : []),
      ...(shareLogs.length === 0 ? listPositions(source, 'sharePositions') : [])
    ]
    const parkedJobs = await countParkedJobs(archive, source)
    scanning.topics.set(source.topic.name, { selections: selections[index], positions, parkedJobs })
  }
  await scanQueues(scanning, targets, { commits, selections: selections.flat() })
}

async function scanQueues(
  scanning: ScanContext,
  targets: readonly Target[],
  selected: { commits: Commits; selections: Selection[] }
) {
  const seen = new Set<string>()
  for (const { source } of targets) {
    const names = source.asOfMs === Infinity ? undefined : findCleanedQueue(source.manifest, source.topic.name)
    if (names === undefined || seen.has(names.name)) continue

    seen.add(names.name)
    const positions = scanning.topics.get(names.topic)?.positions ?? []
    await recoverJobs(scanning, { ...selected, names, source, positions })
  }

  for (const { log, jobs } of selected.selections) {
    const appended = [...jobs.appended, ...jobs.withIds.map(({ record }) => record)]
    for (const batch of encodeJobs([...jobs.inserted, ...appended.entries()])) {
      scanning.finders.get(log.topic)?.add(batch, Infinity)
    }
  }
}

async function select(
  { archive, reporter, finders, findings }: ScanContext,
  items: readonly Selection[]
): Promise<void> {
  await runStep(
    reporter,
    { step: 'Verifying', items, size: ({ log }) => offsetCount(log) },
    async (selection, advance) => {
      const { log } = selection
      const finder = finders.get(log.topic)
      const add = (batch: RecordBatch): void => {
        selection.add(batch)
        finder?.add(batch, selection.keptBelow(batch))
      }
      const visitor = { add, interrupt: (offset: number) => selection.interrupt(offset) }
      log.pieces = await scanPieces(archive, log.pieces, { visitor, findings, advance })

      for (const offset of selection.overlapping) {
        const lost = { topic: log.topic, partition: log.partition, startOffset: offset, endOffset: offset + 1 }
        findings.push({ code: 'DATA_DAMAGED', problem: 'the batch that ends here is from a different history', lost })
      }
    }
  )
  Selection.settle(items)
}

/** Records that a coordinator cleaned up matter only if a position depends on them, which the replay determines. */
async function readCoordinatorLogs(scanning: ScanContext, source: Source, name: string) {
  const topic = findTopic(source.manifest, name)
  if (topic === undefined) return []

  const target = { source: { ...source, topic }, original: KEEP_EVERYTHING, effective: KEEP_EVERYTHING }
  const logs = await readLogs(scanning.archive, scanning, target)
  scanning.findings.push(...logs.flatMap(({ endsEarly, findings }) => (endsEarly ? findings : [])))
  return logs
}

async function readCommits(scanning: ScanContext, source: Source): Promise<Commits> {
  const commits = new Commits(source.asOfMs)

  for (const log of await readCoordinatorLogs(scanning, source, TRANSACTION_STATE_TOPIC)) {
    const fromOffset = source.asOfMs === Infinity ? log.cutOffset : 0
    const pieces = log.pieces.map((piece) => ({ ...piece, startOffset: Math.max(piece.startOffset, fromOffset) }))
    const visitor = commits.follow(log)
    await scanPieces(scanning.archive, pieces, { visitor, findings: scanning.findings })
    visitor.end()
  }
  return commits
}
