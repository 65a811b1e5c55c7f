// Checks changes of settings before they go to the controller. The broker validates its own settings, because the
// controller does not know the effective ones. A request may name each resource only once.

import { OdradekError } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import {
  type AlterOp,
  applyAlterOps,
  brokerConfigDefinitions,
  validateDynamicBrokerConfigs,
  withoutLeftovers
} from '@odradek/config'
import type { Alteration, MetadataImage } from '@odradek/metadata'
import {
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_CLIENT_METRICS,
  CONFIG_RESOURCE_GROUP,
  CONFIG_RESOURCE_TOPIC,
  findRemovedMark
} from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import type { Authentication } from '../authentication/authentication.ts'
import type { LoggerLevels } from './broker-loggers.ts'
import { alterLoggers, type ConfigRefusal } from './broker-loggers.ts'

interface ConfiguredNode {
  readonly config: BrokerConfig
  readonly nodeId: number
  readonly isController?: boolean
  readonly image: MetadataImage
  readonly loggers: LoggerLevels | undefined
  readonly authentication: Authentication
  whenMetadataApplied(): Promise<void>
}

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}

export interface ConfigOutcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export interface Outcome extends Resource, ConfigOutcome {}

/**
 * Splits resources into those to forward to the controller (`respond` returns undefined) and those handled locally
 * (`respond` returns the outcome, with NONE for success).
 */
export async function screenResources<R extends Resource>(
  resources: readonly R[],
  respond: (resource: R) => Promise<ConfigOutcome | undefined>
): Promise<{ forwarded: R[]; responses: Outcome[] }> {
  const counts = Map.groupBy(resources, ({ resourceType, resourceName }) => `${resourceType}:${resourceName}`)
  const forwarded: R[] = []
  const responses: Outcome[] = []
  for (const resource of resources) {
    const { resourceType, resourceName } = resource
    const isRepeated = (counts.get(`${resourceType}:${resourceName}`)?.length ?? 0) > 1
    const outcome = isRepeated ? invalidRequest('Each resource must appear at most once.') : await respond(resource)
    if (outcome === undefined) forwarded.push(resource)
    else responses.push({ ...outcome, resourceType, resourceName })
  }
  return { forwarded, responses }
}

const CORDONED_LOG_DIRS = 'cordoned.log.dirs'
const ALTERED_TYPES: readonly number[] = [
  CONFIG_RESOURCE_TOPIC,
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_CLIENT_METRICS,
  CONFIG_RESOURCE_GROUP
]

/** Undefined when this broker accepts the operations. */
export async function refuseAlteration(
  broker: ConfiguredNode,
  resource: Resource,
  alteration: Alteration,
  { isForwarded }: { readonly isForwarded: boolean }
): Promise<ConfigRefusal | undefined> {
  const { resourceType, resourceName } = resource
  const { ops } = alteration
  if (!ALTERED_TYPES.includes(resourceType)) return unknownResourceType(resource)
  const nulls = refuseNulls(ops)
  if (nulls !== undefined) return nulls

  if (resourceType === CONFIG_RESOURCE_TOPIC) return refuseRemovedMark(broker, resourceName, alteration)
  if (resourceType !== CONFIG_RESOURCE_BROKER) return undefined
  // A controller accepts the forwarded settings of any broker, because that broker has checked them.
  if (broker.isController === true) return isForwarded ? undefined : refuseNewCordon(broker, resourceName, ops)
  if (isCordonOfOther(broker, resourceName, ops)) return undefined

  const otherNode =
    resourceName === ''
      ? undefined
      : refuseOtherNode(broker, resourceName, `Unexpected broker id, expected ${broker.nodeId}, but received`)
  return otherNode ?? refuseBrokerConfigs(broker, resourceName, ops)
}

async function refuseRemovedMark(
  broker: ConfiguredNode,
  name: string,
  alteration: Alteration
): Promise<ConfigRefusal | undefined> {
  const find = () => findRemovedMark(broker.image, { type: CONFIG_RESOURCE_TOPIC, name }, alteration)
  if (find() === undefined) return undefined

  // The restore may have just finished, so catch up with the metadata and check again.
  await broker.whenMetadataApplied()
  const problem = find()
  return problem && { errorCode: problem.errorCode, errorMessage: problem.errorMessage ?? '' }
}

/** A controller does not know the paths of a broker, so it would accept a mistyped one, which cordons nothing. */
function refuseNewCordon(
  { image }: ConfiguredNode,
  resourceName: string,
  ops: readonly AlterOp[]
): ConfigRefusal | undefined {
  const paths = (list: string | null | undefined) => (list ?? '').split(',').map((path) => path.trim())
  const accepted = ['', '*', ...paths(image.configs(CONFIG_RESOURCE_BROKER, resourceName).get(CORDONED_LOG_DIRS))]
  const unchecked = ops
    .filter(({ name, op }) => name === CORDONED_LOG_DIRS && (op === 'SET' || op === 'APPEND'))
    .flatMap(({ value }) => paths(value))
    .find((path) => !accepted.includes(path))
  if (unchecked === undefined) return undefined

  const errorMessage = `A controller cannot check the directory ${unchecked}. Cordon it through its broker, with --bootstrap-server.`
  return { errorCode: ErrorCode.INVALID_CONFIG, errorMessage }
}

/**
 * Cordoning all directories needs no validation by the affected broker, which may be down. Apache Kafka rejects this.
 */
function isCordonOfOther({ nodeId }: ConfiguredNode, resourceName: string, ops: readonly AlterOp[]): boolean {
  const isOther = /^\d{1,9}$/.test(resourceName) && Number(resourceName) !== nodeId
  if (!isOther || ops.length !== 1) return false

  const [{ name, op, value }] = ops
  return name === CORDONED_LOG_DIRS && op === 'SET' && value === '*'
}

/** A broker changes the levels of its loggers itself and returns the outcome. */
export function alterBrokerLoggers(
  broker: ConfiguredNode,
  { resourceName }: Resource,
  ops: readonly AlterOp[],
  validateOnly: boolean
): ConfigOutcome {
  const refusal =
    refuseNulls(ops) ??
    refuseRepeated(ops) ??
    refuseOtherNode(broker, resourceName, `Unexpected node id. Expected ${broker.nodeId}, but received`) ??
    alterLoggers(broker.loggers, ops, validateOnly)
  return refusal ?? { errorCode: ErrorCode.NONE, errorMessage: null }
}

function refuseNulls(ops: readonly AlterOp[]): ConfigRefusal | undefined {
  const nulls = ops.filter(({ op, value }) => op !== 'DELETE' && value === null).map(({ name }) => name)
  return nulls.length === 0 ? undefined : invalidRequest(`Null value not supported for : ${nulls.join(',')}`)
}

function refuseRepeated(ops: readonly AlterOp[]): ConfigRefusal | undefined {
  return new Set(ops.map(({ name }) => name)).size === ops.length
    ? undefined
    : invalidRequest('Error due to duplicate config keys')
}

function unknownResourceType({ resourceType }: Resource): ConfigRefusal {
  return invalidRequest(`Unknown resource type ${resourceType}`)
}

async function refuseBrokerConfigs(
  broker: ConfiguredNode,
  resourceName: string,
  ops: readonly AlterOp[]
): Promise<ConfigRefusal | undefined> {
  const current = broker.image.configs(CONFIG_RESOURCE_BROKER, resourceName)
  const altered = applyAlterOps(brokerConfigDefinitions, current, ops)
  const names = ops.map(({ name }) => name)
  const texts = altered.ok ? withoutLeftovers(brokerConfigDefinitions, altered.texts, names) : current
  const refusal = altered.ok
    ? validateDynamicBrokerConfigs(broker.config, texts, resourceName === '' ? 'cluster' : 'broker')
    : altered.refusal
  if (refusal !== undefined) return { errorCode: ErrorCode[refusal.error], errorMessage: refusal.message }
  if (resourceName === '') return undefined
  try {
    await broker.authentication.listeners.checkChange(broker.config.withDynamic({ perBroker: texts }), names)
    return undefined
  } catch (error) {
    if (error instanceof OdradekError) return invalidRequest(error.message)
    throw error
  }
}

/**
 * Resolves when the changes apply on this node. A store is read again even if its path is the same, because that is how
 * operators renew certificates.
 */
export async function whenAltered(
  node: ConfiguredNode,
  resources: readonly (Resource & { readonly configs: readonly { readonly name: string }[] })[]
): Promise<void> {
  await node.whenMetadataApplied()
  const ofBrokers = resources.filter(({ resourceType }) => resourceType === CONFIG_RESOURCE_BROKER)
  await node.authentication.listeners.reload(ofBrokers.flatMap(({ configs }) => configs.map(({ name }) => name)))
}

/** Refuses a resource that does not name this node. `unexpected` is the start of the error message. */
function refuseOtherNode(broker: ConfiguredNode, resourceName: string, unexpected: string): ConfigRefusal | undefined {
  if (!/^[+-]?\d{1,9}$/.test(resourceName))
    return invalidRequest(`Node id must be an integer, but it is: ${resourceName}`)
  return Number(resourceName) === broker.nodeId ? undefined : invalidRequest(`${unexpected} ${resourceName}`)
}

export function invalidRequest(errorMessage: string): ConfigRefusal {
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
}
