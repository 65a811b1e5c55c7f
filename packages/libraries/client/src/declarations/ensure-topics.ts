// The one function through which writers and `admin.createTopics` create topics. It creates a topic as declared, leaves
// out the optional settings that the brokers refuse, and applies the declaration to a topic that exists.

import { ownEntries } from '@odradek/base'
import { DEAD_LETTER_SETTINGS, type DeclaredSettings, declarationField, ErrorCode } from '@odradek/protocol'
import { sharedDeadline } from '../admin/driver.ts'
import { KeyedResult, type Outcomes } from '../admin/keyed-result.ts'
import {
  type CreatedTopic,
  type CreateTopicsOptions,
  createTopics,
  describeTopics,
  isTyped,
  type NewTopic,
  newTopic,
  TAGGED_FIELDS,
  type TypedTopic
} from '../admin/topics.ts'
import type { KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { formatSetting } from '../options.ts'
import { raw, type Topic, type TopicCreation } from '../topic.ts'
import { type TopicName, toTopicName } from '../types.ts'
import { type Declaration, type DeclareOptions, declarationsOf } from './declarations.ts'

/** The key under which our own writers add `TopicTraits` to a topic's definition, or to the config of a `topic()`. */
export const TRAITS = Symbol.for('odradek.topicTraits')

export interface TopicTraits {
  /** Settings without which the topic also works, in addition to its `configs`. */
  readonly optionalConfigs?: Readonly<Record<string, string>>
  readonly hasDeadLetters?: boolean
  /**
   * The part of `configs` to record as declared, for a caller that applies later changes itself. With null, a new topic
   * is an operator's, and has exactly the given replicas.
   */
  readonly declared?: DeclaredSettings | null
}

type WithTraits<T> = T & { readonly [TRAITS]?: TopicTraits }
export type WantedTopic = WithTraits<NewTopic>

/** The key of the admin client's method for `declareTopic`. */
export const DECLARE = Symbol.for('odradek.declare')

const DECLARES_NOTHING = Symbol.for('odradek.declaresNothing')

/** `ifNotExists` for a component that checks or repairs the settings of its own topics, or whose settings are Kafka's. */
export const ACCEPT_EXISTING: CreateTopicsOptions = Object.assign({ ifNotExists: true }, { [DECLARES_NOTHING]: true })

const REFUSALS: readonly number[] = [ErrorCode.INVALID_CONFIG, ErrorCode.POLICY_VIOLATION, ErrorCode.INVALID_REQUEST]

/** Like `createTopics`. A `topic()` is a declaration, and with `ifNotExists` so is any other definition. */
export function ensureTopics(
  cluster: Cluster,
  topics: readonly (WantedTopic | TypedTopic | string)[],
  options: CreateTopicsOptions = {}
): KeyedResult<CreatedTopic> {
  const rest = sharedDeadline(cluster, options)
  const declarations = new Map<string, Declaration>()
  const wanted = topics.map((given) => {
    const topic: WantedTopic = newTopic(given)
    const isProgram = options.ifNotExists === true || (typeof given !== 'string' && isTyped(given))
    const declaration = isProgram && !(DECLARES_NOTHING in options) ? toDeclaration(topic) : undefined
    if (declaration !== undefined) declarations.set(topic.name, declaration)

    const { declared } = topic[TRAITS] ?? {}
    const recorded = declared === undefined ? declaration : declared && { settings: declared }
    return recorded ? { ...topic, [TAGGED_FIELDS]: [declarationField(recorded)] } : topic
  })

  const finish = async (first: Outcomes<CreatedTopic>): Promise<Outcomes<CreatedTopic>> => {
    const [values, errors] = [new Map(first.values), new Map(first.errors)]
    for (const topic of wanted.filter((each) => hasRefusedOptions(each, errors.get(each.name)))) {
      const outcome = await createWithFewerOptions(cluster, topic, () => ({ ...options, ...rest() }))
      errors.delete(topic.name)
      for (const [name, value] of outcome.values) values.set(name, value)
      for (const [name, error] of outcome.errors) errors.set(name, error)
    }

    const declaring = [...declarations].map(([name, declaration]) => {
      const created = values.get(name)
      if (created === undefined || options.validateOnly) return undefined
      const isApplied = created.isNew && first.values.has(name)
      const facts = { isApplied, partitionCount: created.numPartitions }
      return declarationsOf(cluster).declare(name, declaration, { ...facts, ...rest() })
    })
    await Promise.all(declaring)
    return { values, errors }
  }
  const complete = wanted.map((topic) => withOptions(topic, listOptions(topic)))
  return new KeyedResult(createTopics(cluster, complete, options).outcomes().then(finish))
}

/** Applies the declaration of a `topic()` without creating it. If it is missing, that is done once it exists. */
export async function declareTopic(cluster: Cluster, { name, config }: Topic, options?: DeclareOptions): Promise<void> {
  const declaration = toDeclaration(config)
  if (declaration === undefined) return

  const needsCount = declaration.numPartitions !== undefined && options?.partitionCount === undefined
  const described = needsCount ? await describeTopics(cluster, [name]).catch(() => undefined) : undefined
  const partitionCount = described?.get(name)?.partitions.length
  await declarationsOf(cluster).declare(name, declaration, { partitionCount, ...options })
}

/** Keeps the dead letters that the topic already has from expiring, even if no further record fails. */
export function keepDeadLetters(cluster: Cluster, topic: TopicName | undefined): void {
  if (topic !== undefined) void declareTopic(cluster, deadLetterTopic(topic), { timeoutMs: 0, isOfRecord: true })
}

/** Undefined for a topic that has only a name. */
export function toDeclaration(topic: WithTraits<TopicCreation>): Declaration | undefined {
  const { configs, numPartitions, [TRAITS]: traits } = topic
  if (traits === undefined && Object.keys(topic).every((key) => key === 'name')) return undefined

  const given = ownEntries(configs ?? {}).filter(([, value]) => value !== undefined && value !== null)
  const settings = Object.fromEntries(given.map(([name, value]) => [name, formatSetting(name, value)]))
  return { settings, numPartitions, hasDeadLetters: traits?.hasDeadLetters }
}

/** Returns the target for records that are already serialized. */
export function rawTopic(name: string, config: WithTraits<TopicCreation> = {}): Topic {
  return { name, key: raw, value: raw, config } as Topic
}

/** Returns the target for dead letters. The config of a `topic()` still applies, including its retention. */
export function deadLetterTopic(topic: TopicName, shape: TopicCreation = {}): Topic {
  const { config } = topic as Partial<Topic>
  return rawTopic(toTopicName(topic), { ...shape, ...config, [TRAITS]: { hasDeadLetters: true } })
}

type Option = readonly [name: string, value: string]

function listOptions({ configs, [TRAITS]: traits }: WantedTopic): Option[] {
  const optional = { ...(traits?.hasDeadLetters && DEAD_LETTER_SETTINGS), ...traits?.optionalConfigs }
  return Object.entries(optional).filter(([name]) => (Reflect.get(configs ?? {}, name) ?? null) === null)
}

function withOptions(topic: WantedTopic, options: readonly Option[]): WantedTopic {
  return options.length === 0 ? topic : { ...topic, configs: { ...topic.configs, ...Object.fromEntries(options) } }
}

function hasRefusedOptions(topic: WantedTopic, error: KafkaError | undefined): boolean {
  return error !== undefined && REFUSALS.includes(error.errorCode) && listOptions(topic).length > 0
}

/** A refusal does not name its setting in a form that can be parsed, so each optional setting is validated alone. */
async function createWithFewerOptions(
  cluster: Cluster,
  topic: WantedTopic,
  call: () => CreateTopicsOptions
): Promise<Outcomes<CreatedTopic>> {
  const create = (options: readonly Option[], more?: CreateTopicsOptions) =>
    createTopics(cluster, [withOptions(topic, options)], { ...call(), ...more }).outcomes()

  const all = listOptions(topic)
  const accepted: Option[] = []
  for (const option of all.length > 1 ? all : []) {
    if ((await create([...accepted, option], { validateOnly: true })).errors.size === 0) accepted.push(option)
  }

  // A service may check its restrictions only when it really creates the topic.
  const outcome = await create(accepted)
  return accepted.length > 0 && hasRefusedOptions(topic, outcome.errors.get(topic.name)) ? create([]) : outcome
}
