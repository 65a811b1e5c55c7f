// Reports the damaged records that the brokers know of, and sends the two requests that control their scrubbers. Each
// request is a cluster-wide dynamic setting that is set briefly, so it needs AlterConfigs on the cluster and appears in
// the audit log.

import { OdradekError } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { CommandSetting } from '@odradek/protocol'
import { type MetricOptions, readClusterMetric } from '../cluster/broker-metrics.ts'
import type { Clients } from '../cluster/clients.ts'
import { readTroubledPartitions } from '../cluster/tiers.ts'
import { Refusal } from '../refusal.ts'
import { counted, createFinding, type Finding } from './finding.ts'
import { type OnUnchecked, reportBrokerFailures } from './unchecked.ts'

interface DamagedRecords {
  readonly topic: string
  readonly partition: number
  readonly startOffset: number
  readonly endOffset: number
  readonly hasNoCopy: boolean
}

interface DamageReport {
  readonly request: string | null
  readonly served?: { readonly request: string; readonly failures: number; readonly repairs: number }
  readonly damaged: readonly DamagedRecords[]
}

/** Waits between two polls of the brokers. */
type Pause = () => Promise<void>

const GIVE_UP_POLLS_MAX = 600
const SILENT_POLLS_MAX = 20
const REJOIN_POLLS_MAX = 20

const rangeName = ({ topic, partition, startOffset, endOffset }: DamagedRecords): string =>
  `${topic}-${partition}:${startOffset}-${endOffset - 1}`

async function readDamage(admin: Admin, brokers: readonly number[], metricOptions: MetricOptions) {
  const reports = await readClusterMetric<DamageReport>(admin, brokers, 'damage', metricOptions)
  return [...reports].flatMap(([id, report]) => report?.damaged.map((range) => ({ id, ...range })) ?? [])
}

/** Includes the offsets that tiered storage has lost. */
async function readUnreadable(admin: Admin, brokers: readonly number[]): Promise<DamagedRecords[]> {
  const metricOptions = reportBrokerFailures((why) => {
    throw new Refusal('CONFLICT', `Cannot give up records until every broker has reported its damaged ranges: ${why}`)
  })
  const remote = (await readTroubledPartitions(admin, brokers, metricOptions)).flatMap(
    ({ topic, partition, lost = [] }) => lost.map((span) => ({ topic, partition, ...span, hasNoCopy: true }))
  )
  return [...(await readDamage(admin, brokers, metricOptions)), ...remote]
}

export async function damageFindings(
  { admin }: Clients,
  brokers: readonly number[],
  onUnchecked: OnUnchecked
): Promise<Finding[]> {
  const damaged = await readDamage(admin, brokers, reportBrokerFailures(onUnchecked))
  const lost = damaged.filter(({ hasNoCopy }) => hasNoCopy)
  const waiting = damaged.filter(({ hasNoCopy }) => !hasNoCopy)
  const examples = (some: typeof damaged) => some.map((range) => `${rangeName(range)} on broker ${range.id}`)
  const names = [...new Set(lost.map(rangeName))]
  return [
    ...createFinding('records-without-copy', 'error', examples(lost), () => ({
      what: `${counted(names.length, 'range of offsets is', 'ranges of offsets are')} damaged, and no in-sync replica has the records: consumers stop there`,
      advice: `Start any stopped replica, or stop the node and restore the segment from a backup. To continue without the records: odradek doctor --give-up ${names.join(',')}`
    })),
    ...createFinding('replicas-damaged', 'warning', examples(waiting), () => ({
      what: `${counted(waiting.length, 'damaged range of offsets is', 'damaged ranges of offsets are')} being repaired from other replicas`,
      advice: "Check the disk. If this persists, the broker's log shows what the repair waits for."
    }))
  ]
}

/**
 * Makes every broker scrub all its logs now. Returns what was not checked, and the brokers that repaired a log.
 * `request` must differ from the values of earlier calls.
 */
export async function scrubCluster(
  admin: Admin,
  request: string,
  pause: Pause
): Promise<{ unchecked: { part: string; why: string }[]; repaired: number[] }> {
  const repaired = new Set<number>()
  const scrubbed = async (id: number): Promise<string | undefined> => {
    for (let silentPolls = 0; silentPolls < SILENT_POLLS_MAX; await pause()) {
      const reports = await readClusterMetric<DamageReport>(admin, [id], 'damage')
      const report = reports.get(id)
      if (reports.has(id) && report === undefined) return 'it has no scrubber'
      if (report?.served?.request === request) {
        if (report.served.repairs > 0) repaired.add(id)
        return report.served.failures === 0
          ? undefined
          : `${counted(report.served.failures, 'log was', 'logs were')} skipped; see its log`
      }
      silentPolls = report?.request === request ? 0 : silentPolls + 1
    }
    return 'it does not respond, or another request has replaced this one'
  }
  const brokers = await brokerIds(admin)
  const reasons = await withSetting(admin, { name: CommandSetting.SCRUB, value: request }, () =>
    Promise.all(brokers.map(scrubbed))
  )
  const unchecked = reasons.flatMap((why, index) =>
    why === undefined ? [] : [{ part: `the segments of broker ${brokers[index]}`, why }]
  )
  return { unchecked, repaired: brokers.filter((id) => repaired.has(id)) }
}

/** A replica leaves the ISR during its repair. Until it rejoins, a checkup would report a lagging or dead broker. */
export async function untilRejoined({ metadata }: Clients, brokers: readonly number[], pause: Pause): Promise<void> {
  const has = (nodes: readonly { id: number }[], id: number) => nodes.some((node) => node.id === id)
  for (let polls = 0; brokers.length > 0 && polls < REJOIN_POLLS_MAX; polls++) {
    await pause()
    const partitions = [...(await metadata.listTopics()).values()].flat()
    const isOut = (id: number) =>
      partitions.some(({ replicas, inSyncReplicas }) => has(replicas, id) && !has(inSyncReplicas, id))
    if (!brokers.some(isOut)) return
  }
}

/** Rejects ranges that no broker reports as unrecoverable, so that a typo cannot discard records. */
export async function giveUpRecords(admin: Admin, ranges: readonly string[], pause: Pause): Promise<void> {
  const brokers = await brokerIds(admin)
  const lost = (await readUnreadable(admin, brokers)).filter(({ hasNoCopy }) => hasNoCopy)
  const unknown = ranges.find((range) => !lost.map(rangeName).includes(range))
  if (unknown !== undefined)
    throw new OdradekError(
      'USAGE',
      `No broker reports ${unknown} as damaged and without a copy. Run odradek doctor to list the ranges that can be given up`
    )
  // All replicas must discard the same offsets. If another replica reports a shorter damaged range, it shows where that
  // replica's records resume.
  const overlaps = lost
    .filter((range) => ranges.includes(rangeName(range)))
    .flatMap((named) =>
      lost
        .filter(({ topic, partition }) => topic === named.topic && partition === named.partition)
        .map((other) => ({
          ...named,
          startOffset: Math.max(named.startOffset, other.startOffset),
          endOffset: Math.min(named.endOffset, other.endOffset)
        }))
    )
  const value = [
    ...new Set(overlaps.filter(({ startOffset, endOffset }) => startOffset < endOffset).map(rangeName))
  ].join(',')
  await withSetting(admin, { name: CommandSetting.GIVE_UP, value }, async () => {
    for (let polls = 0; polls < GIVE_UP_POLLS_MAX; polls++) {
      await pause()
      if (!(await readUnreadable(admin, brokers)).some((range) => ranges.includes(rangeName(range)))) return
    }
  })
}

async function brokerIds(admin: Admin): Promise<number[]> {
  return (await admin.describeCluster()).nodes.map(({ id }) => id)
}

async function withSetting<T>(
  admin: Admin,
  { name, value }: { name: string; value: string },
  work: () => Promise<T>
): Promise<T> {
  await admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name, value }] }])
  try {
    return await work()
  } finally {
    await admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: [{ name, op: 'DELETE' }] }])
  }
}
