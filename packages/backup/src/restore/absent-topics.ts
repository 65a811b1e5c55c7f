// Names the topics and records that the chosen backups lack, although the user may expect them.
import type { ListedBackup } from '../archive/archive.ts'
import type { Manifest } from '../archive/manifest.ts'
import { Catalog } from '../catalog/catalog.ts'
import { type Copy, describeBackup, type History, leftOutTopics } from './history.ts'
import type { Planning } from './options.ts'

type Chosen = Copy & { readonly earlier?: Manifest }

const OLDER_BACKUPS_MAX = 100

/** Adds the gap of a time whose backups are pruned, since only they knew the topics of that time. */
export function reportPruned(
  { gaps, options }: Planning,
  { previous, next }: History,
  { backups, consequence }: { readonly backups: readonly ListedBackup[]; readonly consequence: string }
): void {
  if (next === undefined || previous?.timeMs === options.asOfMs) return

  const firstNumber = (previous?.number ?? 0) + 1
  const between = backups.filter(({ number }) => firstNumber <= number && number < next.number)
  if (between.length >= next.number - firstNumber) return

  const where = previous === undefined ? 'before' : `between ${describeBackup(previous)} and`
  gaps.add(`The backups ${where} ${describeBackup(next)} are pruned, so ${consequence}.`)
}

/** Adds a gap for each topic that the backup after the time has seen, and that no backup around that time has. */
export function reportUnsaved({ gaps, options }: Planning, { previous, next, before, after }: History): void {
  if (next === undefined || previous === undefined) return

  const isReported = (name: string): boolean => leftOutTopics(previous).some((topic) => topic.name === name)
  for (const { name, reason } of leftOutTopics(next)) {
    const isUnwanted = reason === 'excluded' || options.skippedTopics?.includes(name)
    if (isUnwanted || before.has(name) || after.has(name) || isReported(name)) continue
    gaps.add(
      `Backup ${next.number} has left out ${name}, which may have existed at that time. No backup has that topic.`
    )
  }
}

/** Names each topic of the cluster that `base` lacks. One that its user did not choose to leave out is a gap. */
export function reportLeftOut(
  { gaps, options, reporter }: Planning,
  { base, sources, namesakes }: { base: Manifest; sources: readonly Chosen[]; namesakes: History['namesakes'] }
): void {
  const backup = `Backup ${base.number}`
  const leftOut = new Map(leftOutTopics(base).map(({ name, reason }) => [name, reason]))
  const numbers = new Map(sources.map(({ topic, manifest }) => [topic.name, manifest.number]))

  for (const { topic, manifest } of sources.filter(({ manifest }) => manifest.number < base.number)) {
    const doubt = leftOut.has(topic.name) ? '' : ` If it was deleted, add --skip-topic ${topic.name}.`
    reporter.warn(`${backup} lacks ${topic.name}, which comes from ${describeBackup(manifest)}.${doubt}`)
  }

  const unwanted: string[] = []
  for (const [name, reason] of leftOut) {
    if (options.skippedTopics?.includes(name) || (numbers.get(name) ?? 0) > base.number) continue

    if (reason === 'noRight') gaps.add(`${backup} had no right to read ${name}.`)
    if (reason === 'noRight' || numbers.has(name)) continue

    const namesake = namesakes.get(name)?.manifest
    if (namesake !== undefined) {
      const advice = `Add --skip-topic ${name}, and then restore that one with --topic ${name}`
      gaps.add(
        `${name} was restored or created again after backup ${namesake.number}, which has the earlier one. ${advice}.`
      )
    } else if (reason === 'beingRestored') {
      gaps.add(`${backup} lacks ${name}, whose restore from another location had not finished.`)
    } else {
      unwanted.push(name)
    }
  }
  if (unwanted.length > 0)
    reporter.warn(`${backup} left out these topics, so they are not restored: ${unwanted.join(', ')}.`)

  const wantedAll = base.leftOut?.selection === undefined
  if (wantedAll && base.leftOut?.hiddenTopics === 'unknown')
    gaps.add(`${backup} lacks topics that its user could not see.`)
}

/** Clients often create a deleted topic again, and the last backup then has that one. */
export async function warnOfNamesakes(
  { archive, reporter }: Planning,
  sources: readonly Chosen[],
  backups: readonly ListedBackup[]
): Promise<void> {
  const unwarned = new Set(sources)
  const older = backups.filter(({ number }) => sources.some(({ manifest }) => number < manifest.number))

  for (const listed of older.slice(-OLDER_BACKUPS_MAX).reverse()) {
    // The restore does not need these backups, so their damage does not stop it.
    const manifest = await archive.readManifest(listed).catch(() => undefined)
    const ids = new Map(manifest?.topics.map(({ name, topicId }) => [name, topicId]))

    for (const source of unwarned) {
      const { name, topicId } = source.topic
      if (listed.number >= source.manifest.number || (ids.get(name) ?? topicId) === topicId) continue

      unwarned.delete(source)
      reporter.warn(`${name} was deleted and created again. For the earlier topic, add --backup ${listed.number}.`)
    }
  }
}

/** Names the held backups that have records which the cluster had lost before the backups that are restored. */
export async function warnOfHolds(
  { archive, options, reporter }: Planning,
  { sources, base }: { sources: readonly Chosen[]; base: Manifest },
  backups: readonly ListedBackup[]
): Promise<void> {
  const isWanted = (name: string) => (options.topics?.includes(name) ?? true) && !options.skippedTopics?.includes(name)
  const oldestUsed = new Map(sources.map(({ topic, earlier, manifest }) => [topic.name, (earlier ?? manifest).number]))

  for (const held of backups.filter(({ isHeld }) => isHeld)) {
    const lost = await archive.readLostTopics(held)
    const lacking = lost.filter((name) => isWanted(name) && (oldestUsed.get(name) ?? base.number) > held.number)
    if (lacking.length === 0) continue

    const loss = `The cluster may have lost records of ${lacking.join(', ')}, which this restore then lacks too`
    reporter.warn(`${loss}. Get them with --backup ${held.number} --topic NAME --as NEW.`)
  }
}

/** Names the topics that only older backups have, unless their deletion is proven or another message names them. */
export async function warnOfVanished(
  { archive, options, reporter }: Planning,
  { sources, base }: { sources: readonly Chosen[]; base: Manifest },
  backups: readonly ListedBackup[]
): Promise<void> {
  if (options.topics !== undefined) return

  const known = [...sources.map(({ topic }) => topic), ...leftOutTopics(base)].map(({ name }) => name)
  const named = new Set([...known, ...(options.skippedTopics ?? [])])
  const later = [base]

  // What has vanished since `continuesSince` was deleted.
  const doubtful = backups.filter(({ number }) => number < base.number && number <= (base.continuesSince ?? Infinity))
  for (const listed of doubtful.slice(-OLDER_BACKUPS_MAX).reverse()) {
    const manifest = await archive.readManifest(listed).catch(() => undefined)
    if (manifest === undefined) continue

    const held = listed.isHeld ? await archive.readLostTopics(listed) : []
    const vanished = new Catalog([])
      .findVanished(manifest, later)
      .filter((name) => !named.has(name) && !held.includes(name))
    later.push(manifest)
    if (vanished.length === 0) continue

    const doubt = `${vanished.join(', ')} is not restored, and nothing proves that it was deleted`
    reporter.warn(`${doubt}. Get it with --backup ${listed.number} --topic NAME.`)
  }
}
