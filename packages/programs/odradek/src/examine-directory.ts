// Examines data directories of Odradek or Apache Kafka without changing them: whether the last process stopped cleanly,
// whether every segment is intact, and whether there is free space. The node may be running.
import { resolve } from 'node:path'
import { OdradekError, type OffsetSpan } from '@odradek/base'
import { type Checkup, counted, createFinding, type Finding, isLow, sizeText } from '@odradek/operations/checkup'
import { corePath, parseMarkers } from '@odradek/server/core-markers'
import {
  findDamagedRanges,
  isHole,
  lockState,
  META_PROPERTIES,
  METADATA_TOPIC,
  parsePartitionDirectory,
  partitionName,
  previewReplay,
  readCheckpointOffsets,
  readMetaProperties,
  readSegmentNotes
} from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'

const CLEAN_SHUTDOWN = '.kafka_cleanshutdown'
const SEGMENT = /^(\d{20})\.log$/

interface Segment {
  readonly path: string
  readonly baseOffset: number
  /** The base offset of the next segment; infinity for the last one. */
  readonly endOffset: number
  /** The gaps that compaction left between the log's segments. Undefined if they were not recorded. */
  readonly gaps: readonly OffsetSpan[] | undefined
  readonly isCompacted: boolean
}

/** The location of the damage in a segment. */
interface Damage extends OffsetSpan {
  readonly segment: Segment
}

export async function examineDirectories(
  disk: Disk,
  paths: readonly string[],
  onRead: (bytes: number) => void
): Promise<Checkup> {
  const folders = (await Promise.all(paths.map((path) => listFolders(disk, path)))).flat()
  const findings: Finding[] = []
  const unknown: Checkup['unknown'][number][] = []
  const clusterIds = new Map<string, string>()
  for (const folder of folders) {
    const found = await examineDirectory(disk, folder, onRead)
    findings.push(...found.findings)
    unknown.push(...(found.unknown ?? []))
    if (found.clusterId !== undefined) clusterIds.set(found.clusterId, folder)
  }
  const mixed = clusterIds.size > 1 ? Array.from(clusterIds, ([id, folder]) => `${folder}: ${id}`) : []
  findings.push(
    ...createFinding('directories-mixed', 'error', mixed, () => ({
      what: 'These folders belong to different clusters',
      advice:
        "All log directories of a node must belong to the same cluster. Remove the other cluster's directories from log.dirs."
    }))
  )
  return {
    findings: findings.toSorted((a, b) => Number(a.severity === 'warning') - Number(b.severity === 'warning')),
    unknown
  }
}

/** A backup and `odradek start --brokers 3` both keep one folder per node. */
async function listFolders(disk: Disk, path: string): Promise<string[]> {
  const names = await disk.readdir(path).catch((error: Error) => {
    throw new OdradekError('FILE_UNREADABLE', `${path} cannot be read: ${error.message}`, { cause: error })
  })
  if (names.includes(META_PROPERTIES))
    return [path, ...parseMarkers(names).map((core) => corePath(resolve(path), core))]
  const formatted: string[] = []
  for (const name of names) {
    if (await disk.exists(`${path}/${name}/${META_PROPERTIES}`).catch(() => false)) formatted.push(name)
  }
  // An empty `data-3` next to `data-1` is reported instead of skipped.
  const stem = (name: string): string => name.replace(/\d+$/, '#')
  const stems = new Set(['node-#', ...formatted.map(stem)])
  const nodes = names.filter((name) => stems.has(stem(name)))
  return nodes.length === 0 ? [path] : nodes.map((name) => `${path}/${name}`)
}

async function examineDirectory(
  disk: Disk,
  path: string,
  onRead: (bytes: number) => void
): Promise<Pick<Checkup, 'findings'> & { readonly unknown?: Checkup['unknown']; readonly clusterId?: string }> {
  let clusterId: string | undefined
  try {
    clusterId = (await readMetaProperties(disk, path))?.clusterId
  } catch (error) {
    const advice = 'Restore the file from a copy, or rewrite it with the lines version=1, cluster.id=ID and node.id=ID.'
    return {
      findings: [
        { check: 'directory-unreadable', severity: 'error', what: (error as Error).message, advice, examples: [path] }
      ]
    }
  }
  if (clusterId === undefined) {
    const [what, advice] = [
      `There is no ${META_PROPERTIES}: this is not a data directory`,
      'If it is a mount point, mount its disk. Otherwise check log.dirs; kafka-storage format --ignore-formatted prepares a new directory.'
    ]
    return { findings: [{ check: 'directory-not-formatted', severity: 'error', what, advice, examples: [path] }] }
  }
  const names = await disk.readdir(path)
  const partitions = names.flatMap((name) => {
    const parsed = parsePartitionDirectory(name)
    return parsed === undefined ? [] : [{ name, ...parsed }]
  })
  const lock = names.includes('.lock') ? await lockState(disk, `${path}/.lock`) : 'free'
  const hasMark = names.includes(CLEAN_SHUTDOWN)
  // A controller-only node writes no clean shutdown marker.
  const isUnclean = lock === 'free' && !hasMark && partitions.some(({ topic }) => topic !== METADATA_TOPIC)
  const why = 'a running node cannot be distinguished from a killed one without write permission on .lock'
  const unknown = lock === 'unknown' && !hasMark ? [{ part: `the last stop of ${path}`, why }] : []
  const cleanerOffsets = await readCheckpointOffsets(disk, `${path}/cleaner-offset-checkpoint`)
  const replayed = await previewReplay(createNodeWorld({ disk }), path)
  const damages: Damage[] = []
  for (const { name, topic, partition } of partitions.filter(({ kind }) => kind === 'live'))
    damages.push(
      ...(await checkLog(replayed.disk, `${path}/${name}`, cleanerOffsets.get(partitionName(topic, partition)), onRead))
    )
  // The last write of a running or killed node may be incomplete.
  const mayBeTorn = lock === 'held' || isUnclean || unknown.length > 0
  const certain = damages.filter(({ endOffset }) => endOffset < Infinity || !mayBeTorn)
  const stray = partitions.filter(({ kind }) => kind === 'stray').map(({ name }) => `${path}/${name}`)
  return {
    clusterId,
    unknown,
    findings: [
      ...damaged(certain),
      ...journalFindings(replayed.warnings),
      ...uncleanShutdownFindings(isUnclean, path),
      ...(await freeSpaceFindings(disk, path)),
      ...strayPartitionFindings(stray)
    ]
  }
}

async function checkLog(
  disk: Disk,
  folder: string,
  cleanerOffset: number | undefined,
  onRead: (bytes: number) => void
): Promise<Damage[]> {
  const damages: Damage[] = []
  for (const segment of await listSegments(disk, folder, cleanerOffset)) {
    if ((await checkSegment(disk, segment, onRead)).length === 0) continue
    // A running node may have completed a batch or merged segments since the listing.
    const again = (await listSegments(disk, folder, cleanerOffset)).find(({ path }) => path === segment.path)
    if (again !== undefined) damages.push(...(await checkSegment(disk, again, onRead)))
  }
  return damages
}

async function listSegments(disk: Disk, folder: string, cleanerOffset: number | undefined): Promise<Segment[]> {
  const files = (await disk.readdir(folder).catch(ignoreMissingFile)).filter((name) => SEGMENT.test(name)).sort()
  const notes = await readSegmentNotes(disk, folder, cleanerOffset ?? 0)
  return files.map((name, index) => ({
    path: `${folder}/${name}`,
    baseOffset: Number.parseInt(name, 10),
    endOffset: index + 1 < files.length ? Number.parseInt(files[index + 1], 10) : Infinity,
    gaps: notes?.gaps,
    isCompacted: cleanerOffset !== undefined
  }))
}

/** A running node may delete partitions and segments at any time. */
function ignoreMissingFile(error: { readonly code?: string }): never[] {
  if (error.code === 'ENOENT') return []
  throw error
}

async function checkSegment(disk: Disk, segment: Segment, onRead: (bytes: number) => void): Promise<Damage[]> {
  const { path, baseOffset, endOffset, gaps, isCompacted } = segment
  const [file] = await disk.open(path, 'read').then((opened) => [opened], ignoreMissingFile)
  if (file === undefined) return []
  try {
    const { size } = await file.stat()
    const { ranges, nextOffset, showsCompaction } = await findDamagedRanges({ ...segment, file, size })
    onRead(size)
    const missing = { startOffset: nextOffset, endOffset }
    const hasHole = (gaps !== undefined || !(isCompacted || showsCompaction)) && isHole(baseOffset, missing, gaps ?? [])
    return [...ranges, ...(hasHole ? [missing] : [])].map((range) => ({ ...range, segment }))
  } finally {
    await file.close()
  }
}

const damaged = (damages: readonly Damage[]): Finding[] =>
  createFinding(
    'segments-damaged',
    'error',
    damages.map(
      ({ segment, startOffset, endOffset }) =>
        `${segment.path} from offset ${startOffset}${startOffset < endOffset && endOffset < Infinity ? ` to ${endOffset - 1}` : ''}`
    ),
    () => ({
      what: `${counted(new Set(damages.map(({ segment }) => segment)).size, 'segment is', 'segments are')} damaged: records there cannot be read`,
      advice:
        'Check the disk, and do not delete any files. With the node running, odradek doctor --scrub repairs the records from other replicas, and reports those that have no intact copy.'
    })
  )

const journalFindings = (warnings: readonly string[]): Finding[] =>
  createFinding('segments-damaged', 'error', warnings, () => ({
    what: 'The journal cannot restore all records that the segments lack',
    advice:
      'Check the disk, and do not delete any files. Other replicas, if there are any, restore the records after the next startup.'
  }))

const uncleanShutdownFindings = (isUnclean: boolean, path: string): Finding[] =>
  createFinding('directory-not-stopped-cleanly', 'warning', isUnclean ? [path] : [], () => ({
    what: 'The node was not stopped cleanly',
    advice:
      'The next startup will take longer, because it checks the end of every log. If the node was not killed on purpose, check for an out-of-memory kill or a power failure.'
  }))

async function freeSpaceFindings(disk: Disk, path: string): Promise<Finding[]> {
  const space = await disk.space(path)
  return createFinding(
    'disks-nearly-full',
    'warning',
    isLow(space) ? [`${path} (${sizeText(space.freeBytes)} free)`] : [],
    () => ({
      what: 'The disk is nearly full: a broker without free space refuses records',
      advice: 'Free some space before it starts, or lower the retention of large topics.'
    })
  )
}

const strayPartitionFindings = (found: readonly string[]): Finding[] =>
  createFinding('partitions-stray', 'warning', found, () => ({
    what: `${counted(found.length, 'folder has a partition', 'folders have partitions')} that the cluster did not assign to this node, or records that a recovery of the quorum left behind`,
    advice:
      'They may be the only copy. Before you delete them, save the records that you need with odradek topic salvage.'
  }))
