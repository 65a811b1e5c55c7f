// Changes and reads a queue's pause and limits (docs/internals/queue.md). A change resolves when every leader has
// applied the metadata up to the offset that the controller has reported for it.
import { OdradekError } from '@odradek/base'
import { type CallOptions, KafkaError } from '@odradek/client'
import {
  alterConfigOps,
  backoffMs,
  configResourceTypes,
  errorForCode,
  sleep,
  type Target
} from '@odradek/client/internal'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ErrorCode,
  ExtensionTag,
  extensionField,
  findActivePause,
  formatPauseRequest,
  type GroupSettings,
  HOLD_REASONS,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  QUEUE_LIMITS_MAX,
  QUEUE_SETTINGS,
  QueueReport,
  QueueSetting,
  type QueueSettings,
  readExtension,
  readQueueSettings
} from '@odradek/protocol'
import { explainDenial, hasErrorCode, type QueueContext } from '../context.ts'
import { type QueueLimits, type QueuePause, type SettingChanges, setsLimit, toGroupSettings } from './options.ts'

type Report = QueueReport & { readonly settings: QueueSettings }

const TOPIC = configResourceTypes.number('TOPIC')
const ASKING = [extensionField(ExtensionTag.QUEUE_LIMITS)]
const REMEDY = 'If the queue has several partitions, move to a new queue, which has one.'
const BACKOFF = { initialMs: 5, maxMs: 250 }
/** A leader that is silent for this long may have been replaced, so the leaders are looked up again. */
const SILENCE_MS = 2000

export async function changeLimits(context: QueueContext, changes: SettingChanges, signal: AbortSignal): Promise<void> {
  const permission = `AlterConfigs on the topic ${context.layout.topic}`
  const offset = await explainDenial(context, permission, alter(context, changes, signal))
  await askLeaders(context, offset, signal)
}

/**
 * Pauses the queue or one group for `forMs`, at most a day, with only a worker's permissions. It never shortens another
 * pause, and resolves when every leader enforces it.
 */
export async function pauseForWorker(
  context: QueueContext,
  forMs: number,
  { group, onStored, ...options }: CallOptions & { readonly group?: string; onStored?(): void }
): Promise<void> {
  const { cluster, layout } = context
  const boundedMs = Math.min(Math.max(1, Math.ceil(forMs)), QUEUE_LIMITS_MAX.workerPauseMs)
  const workerPause = formatPauseRequest(boundedMs)
  const changes =
    group === undefined ? { [QueueSetting.WORKER_PAUSE]: workerPause } : toGroupSettings(group, { workerPause })
  const permission = `Read and Write on the topic ${layout.topic}, and Read on the group ${layout.groupId}`

  await cluster.within(`Pausing the queue ${layout.name}`, options, async (signal) => {
    const offset = await explainDenial(context, permission, alter(context, changes, signal))
    onStored?.()
    await askLeaders(context, offset, signal)
  })
}

export async function readLimits(context: QueueContext, signal: AbortSignal): Promise<QueueLimits> {
  const { settings, nowMs, heldBy } = await askLeaders(context, -1, signal)
  const pause = readPause(settings, nowMs)
  const groups = Array.from(settings.groups ?? [], ([group, own]) => ({
    group,
    pause: readPause(own, nowMs),
    concurrency: own.concurrency ?? null
  })).filter((own) => (own.pause ?? own.concurrency) !== null)
  return {
    pause,
    concurrency: settings.concurrency ?? null,
    concurrencyPerGroup: settings.concurrencyPerGroup ?? null,
    rate: settings.rate ?? null,
    heldBy: pause ? 'pause' : (HOLD_REASONS.find((reason) => reason === heldBy) ?? null),
    ...(groups.length > 0 && { groups })
  }
}

function readPause(settings: GroupSettings, nowMs: number): QueuePause | null {
  const pause = findActivePause(settings, nowMs)
  return pause ? { by: pause.by, since: pause.sinceMs, until: pause.untilMs < Infinity ? pause.untilMs : null } : null
}

/** Resolves to the metadata offset from which the changes apply. */
async function alter({ cluster, layout }: QueueContext, changes: SettingChanges, signal: AbortSignal): Promise<number> {
  const configs = Object.entries(changes).map(([name, value]) => ({
    name,
    value,
    configOperation: alterConfigOps.number(value === null ? 'DELETE' : 'SET')
  }))
  const body = {
    resources: [{ resourceType: TOPIC, resourceName: layout.topic, configs }],
    unknownTaggedFields: ASKING
  }

  const { responses } = await cluster
    .call({ anyNode: true }, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, body, {
      signal,
      // The controller knows every topic, so a missing one is not retried.
      findError: ({ responses: [{ errorCode, errorMessage }] }) =>
        errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? undefined : errorForCode(errorCode, errorMessage)
    })
    .catch((cause) => {
      // The values are valid, so a controller rejects them only if it, a broker or the topic cannot support them.
      if (!hasErrorCode(cause, ErrorCode.INVALID_CONFIG)) throw cause
      const needs = describeNeeds(changes)
      const message = `The queue ${layout.name} cannot have this pause or limit, which needs Odradek ${needs}. ${cause.message}`
      throw new KafkaError(cause.errorCode, { message: setsLimit(changes) ? `${message} ${REMEDY}` : message, cause })
    })

  const [response] = responses
  const missing = errorForCode(response.errorCode, response.errorMessage)
  if (missing !== undefined) throw missing

  const data = readExtension(response, ExtensionTag.QUEUE_LIMITS)
  if (data?.length !== 8) throw unsupported('the controller')
  return Number(data.readBigInt64BE())
}

/**
 * Resolves to a leader's report, once all leaders have reached `offset`. A broker that becomes a leader later learns
 * that from a later offset. If no partition has a leader, it resolves to the report of any broker.
 */
async function askLeaders(context: QueueContext, offset: number, signal: AbortSignal): Promise<Report> {
  const { cluster } = context
  const isCurrent = (report: Report | undefined): report is Report =>
    report !== undefined && report.metadataOffset >= offset

  for (let round = 0; ; round++) {
    const first = await ask(context, { anyNode: true }, { offset, signal })
    if (isCurrent(first)) {
      const reports = await Promise.all(first.leaders.map((node) => ask(context, { node }, { offset, signal })))
      if (reports.every(isCurrent)) return reports.at(0) ?? first
      if (reports.includes(undefined)) await cluster.metadata([], { signal, refresh: true })
    }
    await sleep(cluster.world, backoffMs(BACKOFF, round, cluster.world), signal)
  }
}

/** Resolves to undefined if the broker does not respond, or has not learnt of the altered topic yet. */
async function ask(
  context: QueueContext,
  target: Target,
  { offset, signal }: { readonly offset: number; readonly signal: AbortSignal }
): Promise<Report | undefined> {
  const { cluster, layout } = context
  const resource = { resourceType: TOPIC, resourceName: layout.topic, configurationKeys: [...QUEUE_SETTINGS] }
  const body = { resources: [resource], unknownTaggedFields: ASKING }
  const send = (own: AbortSignal) =>
    cluster.attempt(target, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal: own })

  const response = await cluster.within('Reading limits', { timeoutMs: SILENCE_MS, signal }, send).catch((error) => {
    signal.throwIfAborted()
    if (!(error instanceof OdradekError) || (error instanceof KafkaError && !error.retriable)) throw error
  })
  if (response === undefined) return undefined

  const [result] = response.results
  if (result.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && offset >= 0) return undefined
  const error = errorForCode(result.errorCode, result.errorMessage)
  if (error !== undefined) {
    return explainDenial(context, `DescribeConfigs on the topic ${layout.topic}`, Promise.reject(error))
  }

  const data = readExtension(result, ExtensionTag.QUEUE_LIMITS)
  if (data === undefined) throw unsupported('node' in target ? `broker ${target.node}` : 'a broker')
  const settings = readQueueSettings(new Map(result.configs.map(({ name, value }) => [name, value])))
  return { ...QueueReport.decode(Buffer.from(data), 0), settings }
}

function describeNeeds(changes: SettingChanges): string {
  if (QueueSetting.GROUPS in changes) return '0.13 or later on every node'
  if (changes[QueueSetting.GROUP_CONCURRENCY] != null) return '0.12 or later on every node'
  return '0.11 or later on every node, and for a limit one partition'
}

function unsupported(node: string): KafkaError {
  const message = `Pauses and limits of a queue need Odradek 0.11 or later, which ${node} does not run`
  return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message })
}
