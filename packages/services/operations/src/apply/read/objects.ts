// Converts the objects that `topic()` and `kafka.queue()` return into declarations.
import { closest } from '@odradek/base'
import type { LimitChanges } from '@odradek/queue'
import { findTopicNameProblem } from '../../access/ineffective-acls.ts'
import {
  type Declarations,
  type DeclaredQueue,
  type DeclaredTopic,
  mergeDeclarations,
  NOTHING,
  type Place,
  type Problem,
  requireNoProblems
} from '../declarations.ts'
import { parseTopicSetting } from './values.ts'

export interface TopicObject {
  readonly name: string
  readonly config: {
    readonly numPartitions?: number | undefined
    readonly replicationFactor?: number | undefined
    readonly configs?: unknown
  }
}

export interface QueueObject {
  readonly name: string
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  readonly failedRetentionMs?: number | undefined
  readonly limits?: LimitChanges | undefined
  readonly results?: DeclaredQueue['results']
}

type Refuse = (cause: string) => undefined

const CONFIG_NAMES = ['numPartitions', 'replicationFactor', 'configs']
const SCALARS = ['string', 'number', 'bigint', 'boolean']

/** Rejects invalid values, and conflicting topics with the same name. */
export function declareTopics(topics: readonly TopicObject[], place: Place): Declarations {
  const problems: Problem[] = []
  const declared = topics.map((topic) => toTopic(topic, place, problems))
  requireNoProblems(problems)
  return mergeDeclarations([{ ...NOTHING, topics: declared }])
}

export function toTopic({ name, config }: TopicObject, place: Place, problems: Problem[]): DeclaredTopic {
  const refuse: Refuse = (cause) => void problems.push({ place, text: `the topic ${name}: ${cause}` })

  const nameProblem = findTopicNameProblem(name)
  if (nameProblem !== undefined) problems.push({ place, text: nameProblem })

  for (const field of Object.keys(config).filter((each) => !CONFIG_NAMES.includes(each))) {
    const meant = field === 'replicas' ? 'replicationFactor' : closest(field, CONFIG_NAMES)
    refuse(`config.${field} cannot be declared${meant === undefined ? '' : `: did you mean ${meant}?`}`)
  }

  const { configs = {} } = config
  if (!isPlainObject(configs)) refuse("config.configs must be a plain object, such as { 'retention.ms': 1000 }")

  const given = Object.entries(isPlainObject(configs) ? configs : {}).filter(([, value]) => value !== undefined)
  return {
    name,
    place,
    isFromProgram: true,
    ...(Object.values(config).every((value) => value === undefined) && { isReference: true }),
    partitions: toCount('numPartitions', config.numPartitions, refuse),
    replicas: toCount('replicationFactor', config.replicationFactor, refuse),
    configs: Object.fromEntries(given.map(([setting, value]) => [setting, toSetting(setting, value, refuse)]))
  }
}

export function toQueue(queue: QueueObject, place: Place, problems: Problem[]): DeclaredQueue {
  const { name, failedRetentionMs, limits, results } = queue
  const refuse: Refuse = (cause) => void problems.push({ place, text: `the queue ${name}: ${cause}` })

  const partitions = toCount('partitions', queue.partitions, refuse)
  return {
    name,
    place,
    partitions,
    replicas: toCount('replicationFactor', queue.replicationFactor, refuse),
    ...(failedRetentionMs !== undefined && { failedRetentionMs }),
    ...(limits != null && { limits }),
    ...(results !== undefined && { results })
  }
}

/** A test runner may have its own `Object`, so recognize `Object.prototype` by its null prototype. */
function isPlainObject(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null
}

/** -1 means the broker's default, as in `createTopics`. */
function toCount(field: string, value: number | undefined, refuse: Refuse): number | undefined {
  if (value === undefined || value === -1) return undefined
  if (Number.isInteger(value) && value >= 1 && value < 2 ** 31) return value
  return refuse(`${field} must be a positive integer, not ${typeof value === 'string' ? `'${value}'` : value}`)
}

function toSetting(name: string, value: unknown, refuse: Refuse): string | null {
  if (value === null) return null
  if (![value].flat().every((item) => SCALARS.includes(typeof item))) {
    return refuse(`${name} must be a string, a number, a boolean or an array of these`) ?? null
  }

  // JavaScript has rounded an unsafe integer. Only Long.MAX_VALUE can be recovered with certainty.
  const isLongMax = value === 2 ** 63
  if (Number.isInteger(value) && !Number.isSafeInteger(value) && !isLongMax) {
    return refuse(`${name} has more digits than a number can hold: write it as a string`) ?? null
  }

  const parsed = parseTopicSetting(name, isLongMax ? String(2n ** 63n - 1n) : String(value))
  return 'value' in parsed ? parsed.value : (refuse(`${name} ${parsed.cause}`) ?? null)
}
