// Reads one node's copy of the metadata without changing a file. Records that the node did not know to be committed
// count too, because the lost voters may have committed them.
import { DecodeError } from '@odradek/base'
import { decodeSnapshot, MembershipHistory, parseSnapshotFileName, type Voter } from '@odradek/raft'
import type { Disk } from '@odradek/world'
import { ImageChain } from '../image/image-chain.ts'
import { MetadataImage } from '../image/metadata-image.ts'
import { decodeMetadataBatch, imageFromSnapshot } from '../metadata-loader.ts'
import { readStoredBatches } from '../stored-metadata.ts'
import { readRequiredOffset } from '../voter-files.ts'
import { listFolder, metadataFolder } from './recovery-files.ts'

export interface MetadataCopy {
  readonly directory: string
  readonly image: MetadataImage
  /** Empty for a static quorum, whose log does not list the voters. */
  readonly voters: readonly Voter[]
  /** The voter ids, for both static and dynamic quorums. */
  readonly voterIds: readonly number[]
  /** The files had records after `image`, which cannot be read. */
  readonly isDamaged: boolean
}

export async function readMetadataCopy(disk: Disk, directory: string): Promise<MetadataCopy> {
  const folder = metadataFolder(directory)
  const names = await listFolder(disk, folder)
  const snapshot = await readNewestSnapshot(disk, folder, names)

  const membership = snapshot?.membership ?? { kraftVersion: 0, voters: [] }
  const memberships = new MembershipHistory({ offset: -1, membership })
  let chain = new ImageChain(snapshot?.image ?? MetadataImage.EMPTY)
  let { offset, epoch } = snapshot?.id ?? { offset: 0, epoch: 0 }
  let awaitsFirstRecord = offset === 0

  for await (const batch of readStoredBatches(disk, folder, names, offset)) {
    if (batch.baseOffset > offset || batch.partitionLeaderEpoch < epoch) break
    const decoded = decodeMetadataBatch(batch)

    // If the log starts with the bootstrap records, their copy in the snapshot was only a proposal.
    const firstType = awaitsFirstRecord ? decoded.records.at(0)?.type : undefined
    if (firstType === 'BeginTransactionRecord' || firstType === 'FeatureLevelRecord') {
      chain = new ImageChain(MetadataImage.EMPTY)
    }
    awaitsFirstRecord &&= firstType === undefined

    chain.append(decoded)
    chain.commit(batch.nextOffset)
    memberships.read(batch)
    offset = batch.nextOffset
    epoch = batch.partitionLeaderEpoch
  }

  const { voters } = memberships.latest.membership
  const hasLaterFile = names.some((name) => /\.(log|checkpoint)$/.test(name) && Number.parseInt(name, 10) > offset)
  return {
    directory,
    image: chain.published,
    voters,
    voterIds: voters.length > 0 ? voters.map(({ id }) => id) : await readStaticVoters(disk, folder),
    isDamaged: hasLaterFile || (names.length > 0 && offset < (await readRequiredOffset(disk, folder)))
  }
}

/** Sorts the best copy first, as an election would: by the epoch of the last record, then by its offset. */
export function compareCopies({ image: a }: MetadataCopy, { image: b }: MetadataCopy): number {
  return b.provenance.epoch - a.provenance.epoch || b.provenance.offset - a.provenance.offset
}

/** Skips damaged snapshots. */
async function readNewestSnapshot(disk: Disk, folder: string, names: readonly string[]) {
  for (const name of names.toReversed()) {
    const id = parseSnapshotFileName(name)
    if (id === undefined) continue

    try {
      const contents = decodeSnapshot(await disk.readFile(`${folder}/${name}`), name)
      const image = imageFromSnapshot(contents.records, id, contents.lastContainedLogTimestamp)
      return { id, image, membership: contents.membership }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
    }
  }
  return undefined
}

async function readStaticVoters(disk: Disk, folder: string): Promise<number[]> {
  const path = `${folder}/quorum-state`
  const text = (await disk.exists(path)) ? String(await disk.readFile(path)) : ''
  return Array.from(text.matchAll(/"voterId":(\d+)/g), ([, id]) => Number(id))
}
