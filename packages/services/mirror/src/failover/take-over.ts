// The failover: write the marker, outwait every lease, fence the transactional producers, and report. It uses only the
// target cluster, and every step can be repeated. Fencing comes after the wait, because a task with a valid lease could
// restart and get a new producer epoch.

import { ConfigError, type Settings, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'
import { LogReader } from '../log-reader.ts'
import { workerSettings } from '../maker.ts'
import { ClusterPair, checkPair } from '../pair.ts'
import { LEASE_MS } from './lease.ts'
import { findMarker, formatMarker } from './marker.ts'
import { readStandby, type Standby } from './standby.ts'

/** Allows for clock drift, and for requests that were sent at the end of a lease. */
const MARGIN_MS = 2000

export interface FailoverOptions {
  /** The source's name in `clusters`, if `source.cluster.alias` differs from it. */
  readonly source?: string | undefined
  readonly isDryRun?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

export interface FailoverReport extends Standby {
  readonly flow: string
  /** The time of the marker. Null after a dry run that found none. */
  readonly takenOverAt: string | null
  /** An earlier run wrote the marker. */
  readonly isRepeated: boolean
  /** Brokers reject the flow's late batches, which is possible only with exactly-once. False after a dry run. */
  readonly isFenced: boolean
  /** The hosts that are still in the flow's worker groups. Java's MirrorMaker and 0.6 do not stop by themselves. */
  readonly workerHosts: readonly string[]
}

/** Stops a flow permanently, so that applications can write to its target topics. */
export async function failOver(
  world: World,
  settings: Settings,
  options: FailoverOptions = {}
): Promise<FailoverReport> {
  checkPair(settings)
  const pair = new ClusterPair(world, { 'admin.timeout.ms': '15000', ...settings })
  const { source = pair.source, isDryRun = false, signal } = options
  const worker = workerSettings(source, settings)
  const { 'offset.storage.topic': offsetsTopic, 'group.id': groupId } = worker
  const isExactlyOnce = worker['exactly.once.source.support']?.trim().toLowerCase() === 'enabled'
  const flow = `${pair.source}->${pair.target}`
  const workerGroups = [groupId, `${source}-mm2`]
  try {
    if (!(await pair.admin(pair.targetKafka).listTopics()).has(offsetsTopic)) {
      throw new ConfigError(
        `Cannot fail over ${flow}: ${pair.target} has no topic ${offsetsTopic}. Either connect-mirror-maker has never run this flow, or the user in the file cannot describe that topic. If a Connect cluster runs the flow, stop its connectors instead, because they ignore a failover.`
      )
    }

    const reader = new LogReader(pair, pair.targetKafka, 'read_uncommitted')
    const earlier = await findMarker(pair, reader.readTopic(offsetsTopic))
    let takeover = earlier
    let isFenced = false
    if (!isDryRun) {
      takeover ??= { time: new Date(world.clock.now()).toISOString() }
      await pair.targetKafka.producer({ acks: 'all' }).send(offsetsTopic, formatMarker(pair, takeover))
      // A repeated run waits too, because the earlier one may have been interrupted a moment ago.
      await sleep(world, LEASE_MS + MARGIN_MS, signal)
      if (signal?.aborted) throw new ConfigError(`The failover of ${flow} was interrupted. Run the command again.`)
      isFenced = (await fenceTasks(pair, workerGroups)) > 0 && isExactlyOnce
    }

    return {
      flow,
      takenOverAt: takeover?.time ?? null,
      isFenced,
      isRepeated: earlier !== undefined,
      ...(await readStandby(pair, offsetsTopic)),
      workerHosts: await findWorkerHosts(pair, workerGroups)
    }
  } finally {
    await pair.close()
  }
}

/** Returns the number of fenced tasks. Their open transactions, which would block consumers, are aborted. */
async function fenceTasks(pair: ClusterPair, workerGroups: readonly string[]): Promise<number> {
  const admin = pair.admin(pair.targetKafka)
  const listed = await admin.listTransactions().catch((error) => {
    // Brokers before Kafka 3.0 cannot list transactions. The lease alone stops the flow there.
    if (error.code === 'UNSUPPORTED_VERSION') return []
    throw error
  })
  const ids = listed
    .map(({ transactionalId }) => transactionalId)
    .filter((id) => workerGroups.some((group) => id.startsWith(`${group}-Mirror`)))
  if (ids.length > 0) await admin.fenceProducers(ids)
  return ids.length
}

async function findWorkerHosts(pair: ClusterPair, workerGroups: readonly string[]): Promise<string[]> {
  const { values } = await pair.admin(pair.targetKafka).describeClassicGroups(workerGroups).outcomes()
  return [...new Set(values.values().flatMap(({ members }) => members.map(({ host }) => host.replace(/^\//, ''))))]
}
