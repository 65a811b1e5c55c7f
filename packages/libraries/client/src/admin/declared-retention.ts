// Checks that a topic which `ifNotExists` finds keeps its records for as long as the caller has declared.
//
// Such a topic was often auto-created with the brokers' defaults. A topic-level override is an operator's decision, so
// it is always accepted, and so are settings that the caller may not read.
import { ownEntries } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { invalidConfig } from '../options.ts'
import { type ConfigEntry, configResourceKey, describeConfigs } from './configs.ts'
import { sharedDeadline } from './driver.ts'
import { KeyedResult, type Outcomes } from './keyed-result.ts'
import { type CreatedTopic, type CreateTopicsOptions, createTopics, newTopic } from './topics.ts'
import { toWriteError } from './writes.ts'

const SKIPS_COMPARISON = Symbol.for('odradek.skipsComparison')

/** `ifNotExists` for a component that checks or repairs the settings of its own topics. */
export const ACCEPT_EXISTING: CreateTopicsOptions = Object.assign({ ifNotExists: true }, { [SKIPS_COMPARISON]: true })

/** The limits after which records are deleted, each with the cleanup policy that applies it. -1 is no limit. */
const LIMITS = new Map([
  ['retention.ms', 'delete'],
  ['retention.bytes', 'delete'],
  ['delete.retention.ms', 'compact'],
  ['min.compaction.lag.ms', 'compact']
])
const POLICY = 'cleanup.policy'
const NAMES = [POLICY, ...LIMITS.keys()]

type Declared = ReadonlyMap<string, string>
type Entries = ReadonlyMap<string, Pick<ConfigEntry, 'value' | 'source'>>

/** Like `createTopics`, but an existing topic that deletes more than declared is an error. */
export const createDeclaredTopics: typeof createTopics = (cluster, topics, options = {}) => {
  const rest = sharedDeadline(cluster, options)
  const created = createTopics(cluster, topics, options)
  if (options.ifNotExists !== true || SKIPS_COMPARISON in options) return created

  const declarations = new Map(topics.map(newTopic).map(({ name, configs }) => [name, readDeclared(configs)]))
  const compare = async (made: Outcomes<CreatedTopic>): Promise<Outcomes<CreatedTopic>> => {
    const existing = [...declarations].filter(([name, { size }]) => size > 0 && made.values.get(name)?.isNew === false)
    if (existing.length === 0) return made

    const refusals = await findRefusals(cluster, existing, rest())
    const values = new Map([...made.values].filter(([name]) => !refusals.has(name)))
    return { values, errors: new Map([...made.errors, ...refusals]) }
  }
  return new KeyedResult(created.outcomes().then(compare))
}

function readDeclared(configs: object = {}): Declared {
  const given = ownEntries(configs ?? {}).filter(([name, value]) => NAMES.includes(name) && (value ?? null) !== null)
  return new Map(given.map(([name, value]) => [name, String(value)]))
}

async function findRefusals(
  cluster: Cluster,
  topics: readonly [name: string, Declared][],
  options: CreateTopicsOptions
): Promise<Map<string, KafkaError>> {
  const resources = topics.map(([name]) => ({ type: 'TOPIC', name }) as const)
  const { values, errors } = await describeConfigs(cluster, resources, { ...options, names: NAMES }).outcomes()

  const refusals = new Map<string, KafkaError>()
  for (const [name, declared] of topics) {
    const key = configResourceKey({ type: 'TOPIC', name })
    const error = errors.get(key) ?? createRefusal(name, declared, values.get(key)?.entries ?? new Map())
    if (error !== undefined && error.errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      refusals.set(name, toWriteError(error, false))
  }
  return refusals
}

function createRefusal(topic: string, declared: Declared, entries: Entries): KafkaError | undefined {
  const names = findLossySettings(declared, entries)
  if (names.length === 0) return undefined

  const found = names.map((name) => `${name}=${entries.get(name)?.value}`).join(' and ')
  const wanted = names.map((name) => `${name}=${declared.get(name)}`).join(' ')
  return invalidConfig(
    `The existing topic has the brokers' default ${found}, which deletes records that its declaration keeps. Run "odradek config set topic ${topic} ${wanted}", or set another value on the topic to accept that one`
  )
}

/** Returns the declared settings for which the topic inherits a value that deletes more. */
export function findLossySettings(declared: Declared, entries: Entries): string[] {
  const toLimit = (value: string | null | undefined) => (Number(value ?? -1) < 0 ? Infinity : Number(value))
  const toPolicies = (value: string | null | undefined) => value?.match(/\w+/g) ?? ([] as string[])
  const limitOf = (name: string) => toLimit(entries.get(name)?.value)

  const isUnlimited = limitOf('retention.ms') === Infinity && limitOf('retention.bytes') === Infinity
  const active = toPolicies(entries.get(POLICY)?.value).filter((policy) => !(policy === 'delete' && isUnlimited))
  const deletesMore = (name: string, value: string): boolean =>
    name === POLICY
      ? active.some((policy) => !toPolicies(value).includes(policy))
      : active.includes(LIMITS.get(name) ?? '') && limitOf(name) < toLimit(value)

  const isInherited = (name: string) => entries.get(name)?.source !== 'DYNAMIC_TOPIC_CONFIG'
  return [...declared].filter(([name, value]) => isInherited(name) && deletesMore(name, value)).map(([name]) => name)
}
