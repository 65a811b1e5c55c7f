// Makes a stopped node the only voter of its cluster, by replacing its metadata log with one snapshot in Kafka's
// format. The recovery is committed once that snapshot is on disk under its pending name. Every later step is
// idempotent.

import { parseSnapshotFileName, snapshotFileName } from '@odradek/raft'
import { RECOVERING_SUFFIX } from '@odradek/storage'
import type { Disk, World } from '@odradek/world'
import { encodeSnapshot } from '../snapshot-writer.ts'
import { firstEpoch, firstId, generationAt, imageGeneration, isGivenUp } from './generation.ts'
import { recoveredImage } from './recovered-image.ts'
import { clearSuperseded, findPendingSnapshot, keepOldFiles, keptFolder, metadataFolder } from './recovery-files.ts'
import { checkRecovery, isOvertaken, planRecovery, type RecoveryPlan, type RecoveryRequest } from './recovery-plan.ts'
import { refused, whileStopped } from './stopped-node.ts'

export type RecoveryOutcome =
  | { readonly state: 'recovered'; readonly plan: RecoveryPlan; readonly keptIn: string }
  /** An earlier run was interrupted, and this run completed its plan. */
  | { readonly state: 'continued'; readonly keptIn: string }
  | { readonly state: 'recoveredBefore' }

export function recoverQuorum(world: World, request: RecoveryRequest): Promise<RecoveryOutcome> {
  const { disk } = world
  const { directories, isDryRun } = request
  const folders = directories.map(metadataFolder)

  return whileStopped(disk, directories, async () => {
    const pending = parseSnapshotFileName((await findPendingSnapshot(disk, folders[0])) ?? '')
    if (pending !== undefined) {
      const generation = generationAt(pending.offset)
      if (!isDryRun) await installSnapshot(disk, folders, generation)
      return { state: 'continued', keptIn: keptFolder(folders[0], generation) }
    }

    const plan = await planRecovery(world, request)
    if (wasRecovered(request, plan) && !isOvertaken(request, plan)) {
      // The snapshot has the time of the last record that it was made from.
      const [own, ...others] = plan.copies
      const newer = others.find(({ image }) => image.provenance.timestampMs > own.image.provenance.timestampMs)
      if (newer !== undefined)
        throw refused(`This node is already recovered, and cannot use ${newer.directory} any more`)
      return { state: 'recoveredBefore' }
    }
    await checkRecovery(world, request, plan)

    const { generation, voter, copies, lost } = plan
    const nowMs = world.clock.now()
    const image = recoveredImage(copies[0].image, { lost, generation, nowMs })
    const bytes = Buffer.concat([...encodeSnapshot(image, { kraftVersion: 1, voters: [voter] }, nowMs)])

    if (!isDryRun) {
      if (await disk.mkdir(folders[0])) await disk.syncDir(directories[0])
      await disk.makePrivate?.(folders[0])
      await disk.writeFileAtomic(`${folders[0]}/${snapshotName(generation)}${RECOVERING_SUFFIX}`, bytes)
      await installSnapshot(disk, folders, generation)
    }
    return { state: 'recovered', plan, keptIn: keptFolder(folders[0], generation) }
  })
}

function wasRecovered({ lost, directories }: RecoveryRequest, { copies, formerVoters, voter }: RecoveryPlan): boolean {
  const own = copies.find(({ directory }) => directory === directories[0])
  if (own === undefined || own.isDamaged || imageGeneration(own.image) === 0) return false

  const isOnlyVoter = formerVoters.length === 1 && formerVoters[0] === voter.id
  return isOnlyVoter && lost.flatMap((id) => own.image.brokers.get(id) ?? []).every(isGivenUp)
}

function snapshotName(generation: number): string {
  return snapshotFileName({ offset: firstId(generation), epoch: firstEpoch(generation) })
}

/** The node's own folder comes last, because its pending file blocks startup. */
async function installSnapshot(disk: Disk, folders: readonly string[], generation: number): Promise<void> {
  const [own, ...cores] = folders
  const name = snapshotName(generation)
  const pending = `${own}/${name}${RECOVERING_SUFFIX}`

  for (const folder of cores) {
    if (await disk.exists(`${folder}/${name}`)) continue
    await keepOldFiles(disk, folder, generation)
    await clearSuperseded(disk, folder)
    await disk.writeFileAtomic(`${folder}/${name}`, await disk.readFile(pending))
  }

  await keepOldFiles(disk, own, generation)
  await clearSuperseded(disk, own)
  await disk.rename(pending, `${own}/${name}`)
  await disk.syncDir(own)
}
