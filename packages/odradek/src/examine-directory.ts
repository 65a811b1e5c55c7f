// Examines data directories of Odradek or Apache Kafka without changing them: whether the last process stopped cleanly, whether every
// segment is intact, and whether there is free space. The node may be running.
import { OdradekError } from '@odradek/base'
import { type Checkup, counted, createFinding, type Finding, isLow, sizeText } from '@odradek/operations/checkup'
import {
  findDamage,
  META_PROPERTIES,
  METADATA_TOPIC,
  parsePartitionDirectory,
  readMetaProperties
} from '@odradek/storage'
import type { Disk } from '@odradek/world'

const CLEAN_SHUTDOWN = '.kafka_cleanshutdown'
/** A batch begins with its offset and the length of its rest. */
const LENGTH_AT = 8
const PREFIX_BYTES = 12
const SEGMENT = /^(\d{20})\.log$/

interface Segment {
  readonly path: string
  readonly baseOffset: number
  /** True for the last segment of a log. */
  readonly isLast: boolean
}

/** The damaged place of a segment. */
interface Damage {
  readonly segment: Segment
  readonly offset: number
  /** An incomplete write has no intact batch after it. */
  readonly isFollowed: boolean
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
      advice: 'A node starts with directories of one cluster: take those of the other one out of log.dirs.'
    }))
  )
  return {
    findings: findings.toSorted((a, b) => Number(a.severity === 'warning') - Number(b.severity === 'warning')),
    unknown
  }
}

/** A backup, and `odradek start --brokers 3`, keep a folder for each node. */
async function listFolders(disk: Disk, path: string): Promise<string[]> {
  const names = await disk.readdir(path).catch((error: Error) => {
    throw new OdradekError('FILE_UNREADABLE', `${path} cannot be read: ${error.message}`, { cause: error })
  })
  if (names.includes(META_PROPERTIES)) return [path]
  const formatted: string[] = []
  for (const name of names)
    if (await disk.exists(`${path}/${name}/${META_PROPERTIES}`).catch(() => false)) formatted.push(name)
  // An empty `data-3` beside `data-1` is reported, not left out.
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
    const advice = 'Restore the file from a copy, or rewrite it with the ids of the cluster and the node.'
    return {
      findings: [
        { check: 'directory-unreadable', severity: 'error', what: (error as Error).message, advice, examples: [path] }
      ]
    }
  }
  if (clusterId === undefined) {
    const [what, advice] = [
      `There is no ${META_PROPERTIES}: this is not a data directory`,
      'If it is a mount point, mount its disk. Otherwise check log.dirs; kafka-storage format prepares a new directory.'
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
  // A node that is only a controller writes no mark.
  const isUnclean = lock === 'free' && !hasMark && partitions.some(({ topic }) => topic !== METADATA_TOPIC)
  const why = 'without the permission to write .lock, a running node looks like a killed one'
  const unknown = lock === 'unknown' && !hasMark ? [{ part: `the last stop of ${path}`, why }] : []
  const segments = (
    await Promise.all(
      partitions.filter(({ kind }) => kind === 'live').map(({ name }) => listSegments(disk, `${path}/${name}`))
    )
  ).flat()
  const damages: Damage[] = []
  for (const segment of segments) {
    const damage = await checkSegment(disk, segment, onRead)
    // The last write of a running or killed node may be incomplete.
    if (
      damage !== undefined &&
      (damage.isFollowed || !(segment.isLast && (lock === 'held' || isUnclean || unknown.length > 0)))
    )
      damages.push(damage)
  }
  const stray = partitions.filter(({ kind }) => kind === 'stray').map(({ name }) => `${path}/${name}`)
  return {
    clusterId,
    unknown,
    findings: [...damaged(damages), ...unclean(isUnclean, path), ...(await room(disk, path)), ...strays(stray)]
  }
}

async function lockState(disk: Disk, path: string): Promise<'free' | 'held' | 'unknown'> {
  try {
    await (await disk.lock(path)).release()
    return 'free'
  } catch (error) {
    return (error as { code?: string }).code === 'EBUSY' ? 'held' : 'unknown'
  }
}

async function listSegments(disk: Disk, folder: string): Promise<Segment[]> {
  const files = (await disk.readdir(folder).catch(unlessGone)).filter((name) => SEGMENT.test(name)).sort()
  return files.map((name, index) => ({
    path: `${folder}/${name}`,
    baseOffset: Number.parseInt(name, 10),
    isLast: index === files.length - 1
  }))
}

/** Partitions and segments are deleted while a node runs. */
function unlessGone(error: { readonly code?: string }): never[] {
  if (error.code === 'ENOENT') return []
  throw error
}

/** The first damage of a segment. */
async function checkSegment(
  disk: Disk,
  segment: Segment,
  onRead: (bytes: number) => void
): Promise<Damage | undefined> {
  const { path, baseOffset } = segment
  const [file] = await disk.open(path, 'read').then((opened) => [opened], unlessGone)
  if (file === undefined) return undefined
  try {
    const { size } = await file.stat()
    const intactUntil = (position: number, offset: number) =>
      findDamage({ size, isRemoved: false, file }, { position, offset }, async (bytes) => onRead(bytes))
    const damage = await intactUntil(0, baseOffset)
    if (damage === undefined) return undefined
    const { position, offset } = damage
    const prefix = Buffer.alloc(PREFIX_BYTES)
    await file.read(position, prefix, 0, PREFIX_BYTES).catch(() => 0)
    const next = position + PREFIX_BYTES + prefix.readUInt32BE(LENGTH_AT)
    const hasNext = segment.isLast && next < size && (await intactUntil(next, offset))?.position !== next
    // A running node may have completed the batch since the first read.
    return { segment, offset, isFollowed: hasNext && (await intactUntil(position, offset))?.position === position }
  } finally {
    await file.close()
  }
}

const damaged = (damages: readonly Damage[]): Finding[] =>
  createFinding(
    'segments-damaged',
    'error',
    damages.map(({ segment, offset }) => `${segment.path} from offset ${offset}`),
    () => ({
      what: `${counted(damages.length, 'segment is', 'segments are')} damaged: records there cannot be read`,
      advice:
        'Check the disk. If other brokers have the partition, stop this one and delete the folder of the partition and the file .kafka_cleanshutdown beside it: it is copied again. Odradek repairs single batches from other replicas while it runs.'
    })
  )

const unclean = (isUnclean: boolean, path: string): Finding[] =>
  createFinding('directory-not-stopped-cleanly', 'warning', isUnclean ? [path] : [], () => ({
    what: 'The node was not stopped cleanly',
    advice:
      'Its next start checks the end of every log and takes longer. If it was not killed on purpose, look for a lack of memory or a power failure.'
  }))

async function room(disk: Disk, path: string): Promise<Finding[]> {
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

const strays = (found: readonly string[]): Finding[] =>
  createFinding('partitions-stray', 'warning', found, () => ({
    what: `${counted(found.length, 'folder has a partition', 'folders have partitions')} that the cluster did not assign to this node`,
    advice: 'They only take up space: delete them once you know that their topics are not needed.'
  }))
