// The metadata of a node: its view of the cluster as a controller, the work of the active controller, and the loading
// of records.
import type { BrokerConfig } from '@odradek/config'
import type { MetadataImage, MetadataNode } from '@odradek/metadata'
import type { FileStat, World } from '@odradek/world'
import { Histogram } from '../instruments/histogram.ts'
import { counter, type Family, gauge, labelled } from '../instruments/prometheus-text.ts'
import type { Elections } from './elections.ts'
import { summarize, summaryFamilies } from './summaries.ts'

interface Sources {
  readonly world: World
  readonly config: BrokerConfig
  readonly image: MetadataImage
  readonly metadata: MetadataNode
}

/** The values of BrokerRegistrationState. */
const FENCED = 10
const CONTROLLED_SHUTDOWN = 20
const ACTIVE = 30

/**
 * The age of the image. The active controller writes a record every `metadata.max.idle.interval.ms`, so only an
 * isolated node has an old image.
 */
export const imageLagMs = ({ provenance }: MetadataImage, nowMs: number): number =>
  Math.max(0, nowMs - provenance.timestampMs)

/** Adds up an index of the image, which has a count only for the topics with such partitions. */
function sumCounts(index: MetadataImage['leaderlessTopics']): number {
  let sum = 0
  for (const count of index.values()) sum += count
  return sum
}

export function* controllerFamilies({ image, world, metadata }: Sources, elections: Elections): Generator<Family> {
  const fenced = [...image.brokers.values()].filter((broker) => broker.fenced).length
  const prefix = 'kafka_controller_kafkacontroller'
  yield gauge(`${prefix}_activecontrollercount`, metadata.isLeader ? 1 : 0)
  yield gauge(`${prefix}_globaltopiccount`, image.topicsById.size)
  yield gauge(`${prefix}_globalpartitioncount`, image.partitionCount)
  yield gauge(`${prefix}_offlinepartitionscount`, sumCounts(image.leaderlessTopics))
  yield gauge(`${prefix}_preferredreplicaimbalancecount`, sumCounts(image.imbalancedTopics))
  yield gauge(`${prefix}_activebrokercount`, image.brokers.size - fenced)
  yield gauge(`${prefix}_fencedbrokercount`, fenced)
  const states = Array.from(image.brokers.values(), ({ id, fenced, inControlledShutdown }) => ({
    labels: { broker: String(id) },
    value: fenced ? FENCED : inControlledShutdown ? CONTROLLED_SHUTDOWN : ACTIVE
  }))
  yield gauge(
    `${prefix}_controlledshutdownbrokercount`,
    states.filter(({ value }) => value === CONTROLLED_SHUTDOWN).length
  )
  yield { name: `${prefix}_brokerregistrationstate`, type: 'gauge', samples: states }
  yield gauge(`${prefix}_lastappliedrecordoffset`, image.provenance.offset)
  yield gauge(`${prefix}_lastappliedrecordtimestamp`, image.provenance.timestampMs)
  yield gauge(`${prefix}_lastappliedrecordlagms`, imageLagMs(image, world.clock.now()))
  yield gauge(`${prefix}_lastcommittedrecordoffset`, metadata.highWatermark - 1)
  yield counter('kafka_controller_controllerstats_uncleanleaderelections_total', elections.unclean)
  yield counter('kafka_controller_controllerstats_electionfromeligibleleaderreplicas_total', elections.ofEligible)
  const silences = states.flatMap(({ labels }) => {
    const value = metadata.msSinceHeartbeat(Number(labels.broker))
    return value === undefined ? [] : [{ labels, value }]
  })
  yield { name: `${prefix}_timesincelastheartbeatreceivedms`, type: 'gauge', samples: silences }
  const { newLeaders, operations, timedOutOperations, timedOutHeartbeats } = metadata.stats
  yield gauge(`${prefix}_newactivecontrollerscount`, newLeaders)
  yield gauge(`${prefix}_eventqueueoperationsstartedcount`, operations)
  yield gauge(`${prefix}_eventqueueoperationstimedoutcount`, timedOutOperations)
  yield gauge(`${prefix}_timedoutbrokerheartbeatcount`, timedOutHeartbeats)
}

/**
 * A controller with a new disk is an observer, while the voters still include its id. Once that entry is removed from a
 * quorum of three, the quorum survives no failure either, until the controller is added again.
 */
export function voteFamily({ config, metadata }: Sources): Family {
  const { voters } = metadata.membership
  const isNeeded = voters.length === 2 || voters.some(({ id }) => id === config.nodeId)
  return gauge('odradek_controller_vote_missing', Number(isNeeded && metadata.quorumMetrics.role === 'observer'))
}

export function* uncleanElectionFamilies({ world }: Sources, { lastUncleanMs }: Elections): Generator<Family> {
  if (lastUncleanMs === undefined) return
  yield gauge('odradek_unclean_election_age_seconds', Math.max(0, world.clock.now() - lastUncleanMs) / 1000)
}

export class MetadataMetrics {
  readonly #operationTimes = new Histogram()
  readonly #publishTimes = new Histogram()
  readonly #publishedRecords = new Histogram()

  constructor({ stats }: MetadataNode) {
    stats.operationTimes = this.#operationTimes
    stats.publishTimes = this.#publishTimes
    stats.publishedRecords = { record: (count, nowMs) => this.#publishedRecords.recordAmount(count, nowMs) }
  }

  *families({ metadata, config, world }: Sources, snapshot: FileStat | undefined): Generator<Family> {
    const nowMs = world.clock.monotonicMs()
    const { image, membership, stats } = metadata
    yield gauge('kafka_server_metadataloader_currentcontrollerid', metadata.leaderId)
    yield gauge('kafka_server_metadataloader_currentmetadataversion', image.featureLevels.get('metadata.version') ?? 0)
    yield gauge('kafka_server_metadataloader_handleloadsnapshotcount', stats.snapshotLoads)
    const levels = Array.from(image.featureLevels, ([name, level]) => [
      name.replace(/\.(.)/g, (_, next) => next.toUpperCase()),
      level
    ])
    if (membership.kraftVersion > 0) levels.push(['kraftVersion', membership.kraftVersion])
    yield labelled('kafka_server_metadataloader_finalizedlevel', 'gauge', 'featureName', Object.fromEntries(levels))
    if (snapshot !== undefined) {
      yield gauge('kafka_server_snapshotemitter_latestsnapshotgeneratedbytes', snapshot.size)
      yield gauge(
        'kafka_server_snapshotemitter_latestsnapshotgeneratedagems',
        Math.max(0, world.clock.now() - snapshot.mtimeMs)
      )
    }
    const ignoresVoters = Number(config.quorumVoters.length > 0 && membership.kraftVersion > 0)
    if (config.isController) {
      yield gauge('kafka_controller_kafkacontroller_ignoredstaticvoters', ignoresVoters)
      yield* summaryFamilies('kafka_controller_controllereventmanager_eventqueueprocessingtimems', [
        summarize(this.#operationTimes, nowMs)
      ])
    }
    if (!config.isBroker) return
    yield gauge('kafka_server_brokermetadatametrics_ignored_static_voters', ignoresVoters)
    const prefix = 'kafka_server_brokermetadatalistener'
    yield* summaryFamilies(`${prefix}_metadatabatchprocessingtimeus`, [summarize(this.#publishTimes, nowMs, 1000)])
    yield* summaryFamilies(`${prefix}_metadatabatchsizes`, [summarize(this.#publishedRecords, nowMs, 1000)])
  }
}
