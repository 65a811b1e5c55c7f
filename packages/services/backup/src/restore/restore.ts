// A restore into a running cluster: read, plan, validate, and execute (docs/internals/backup.md).

import { Spool } from '../archive/spool.ts'
import { type Catalog, loadCatalog } from '../catalog/catalog.ts'
import { describeFinding, type Finding, hasSeverity } from '../findings/findings.ts'
import type { Job } from '../job.ts'
import { report } from '../steps.ts'
import { execute } from './execute/execute.ts'
import { validate } from './execute/validate.ts'
import { checkOptions, type RestoreOptions } from './options.ts'
import { History } from './plan/history.ts'
import { type Actions, planRestore, type Scan } from './plan/plan.ts'
import type { Selection } from './plan/selection.ts'
import { chooseSources } from './plan/sources.ts'
import { listQueueGroups, planLayout } from './plan/targets.ts'
import { readCluster, readGroups, readSettings } from './read/cluster.ts'
import { readFirstUses } from './read/evidence.ts'
import { scanBackups, scanKey } from './read/scan.ts'
import { createRefusal, findObstacles } from './refusal.ts'

interface RestoreResult {
  readonly topics: readonly {
    topic: string
    partitions: number
    offsets: number
    backup: number
    /** The point in time that the topic was restored to. */
    timeMs: number
    groups: string[]
  }[]
  readonly added: { settings: number; quotas: number; acls: number } | undefined
  readonly findings: readonly Finding[]
  /** The messages of the gaps that `isPartial` accepted. */
  readonly gaps: readonly string[]
}

export async function restore(given: Job, options: RestoreOptions = {}): Promise<RestoreResult> {
  const { archive, cluster, reporter } = given
  const { isDryRun, spoolFolder } = options
  checkOptions(options)

  // The lease prevents pruning of the backups that the plan needs.
  await using _lease = isDryRun ? undefined : await archive.protect(reporter.warn)
  await using spool = isDryRun || spoolFolder === undefined ? undefined : await Spool.open(cluster.world, spoolFolder)
  const job = { ...given, archive: archive.withSpool(spool) }

  const catalog = await loadCatalog(archive)
  if (catalog.unfinished !== undefined) {
    report(reporter, [{ code: 'SKIPPED', subject: `backup ${catalog.unfinished}`, cause: 'unfinished' }])
  }

  const plan = createPlanner(job, catalog)
  const { actions, findings } = await plan(options)
  const obstacles = findObstacles(findings, options)
  if (actions === undefined || obstacles.length > 0) throw await createRefusal(obstacles, options, plan)

  report(reporter, findings)
  if (!isDryRun) await execute(job, actions)
  return summarize(actions, findings)
}

/** Reads and pure decisions alternate, because each decision determines what is read next. Nothing is written. */
function createPlanner(job: Job, catalog: Catalog) {
  const scans = new Map<string, Scan>()

  return async (options: RestoreOptions): Promise<{ actions?: Actions; findings: readonly Finding[] }> => {
    const inputs = { catalog, options, cluster: await readCluster(job, options) }
    const history = new History(inputs)
    const { sources, base, findings } = chooseSources(
      inputs,
      history,
      await readFirstUses(job.archive, inputs, history)
    )
    if (base === undefined) return { findings }

    const settings = await readSettings(job, options, { base, queueGroups: listQueueGroups(sources, options) })
    const layout = planLayout(inputs, { sources, base, current: settings.current })

    const key = scanKey(inputs, layout)
    const scan = scans.get(key) ?? (await scanBackups(job, inputs, layout))
    scans.set(key, scan)
    const hasGroups = scan.topics.values().some(({ positions }) => positions.length > 0)
    const groups = hasGroups ? await readGroups(job) : { byName: new Map(), mayWriteDeliveries: false }

    const plan = planRestore(inputs, { layout, scan, groups })
    const all = [findings, settings.findings, plan.findings, await validate(job, plan.actions, inputs.cluster)].flat()
    return { ...plan, findings: [...new Map(all.map((finding) => [JSON.stringify(finding), finding])).values()] }
  }
}

/** The offsets after the requested time stay unused, and do not count. */
function countOffsets({ log, jobs, keptEndOffset }: Selection, asOfMs: number): number {
  const limit = asOfMs === Infinity ? Infinity : keptEndOffset
  const counts = log.pieces.map(({ startOffset, endOffset }) => Math.max(0, Math.min(endOffset, limit) - startOffset))
  return counts.reduce((sum, count) => sum + count, jobs.inserted.size + jobs.appended.length)
}

function summarize({ topics, settings, queueGroups }: Actions, findings: readonly Finding[]): RestoreResult {
  const rows = topics.map(({ name, source, selections, positions, reachedMs }) => ({
    topic: name,
    partitions: selections.length,
    offsets: selections.reduce((sum, selection) => sum + countOffsets(selection, source.asOfMs), 0),
    backup: source.manifest.number,
    timeMs: reachedMs,
    groups: [...new Set(positions.map(({ group }) => group))].sort()
  }))

  const added = settings && {
    settings: [...settings.configs, ...queueGroups].flatMap(({ configs }) => Object.keys(configs)).length,
    quotas: settings.quotas.length,
    acls: settings.acls.length
  }
  const gaps = findings.filter((finding) => hasSeverity(finding, 'gap')).map(describeFinding)
  return { topics: rows, added, findings, gaps: gaps.sort() }
}
