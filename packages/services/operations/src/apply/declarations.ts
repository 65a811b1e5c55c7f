// The declarations from YAML and modules, in one model. Each declaration records its file and line.
import { isDeepStrictEqual } from 'node:util'
import { setAsideTopic } from '@odradek/base'
import type { AclBinding } from '@odradek/client'
import { PAUSE_SETTINGS, resultsTopic } from '@odradek/protocol'
import type { LimitChanges } from '@odradek/queue'
import {
  failedTopicSettings,
  KEEP_RECORDS,
  queueLayout,
  resultsTopicSettings,
  toLimitSettings
} from '@odradek/queue/internal'
import type { Grant } from '@odradek/security'
import { Refusal } from '../refusal.ts'
import { type ShownSchema, schemaLines } from '../schema-difference.ts'

export interface Place {
  readonly file: string
  readonly line?: number | undefined
}

/** An error that blocks the run, or the reason why a change failed. */
export interface Problem {
  readonly place: Place
  readonly text: string
  /** The code of the cluster's error, such as INVALID_REPLICATION_FACTOR. */
  readonly code?: string | undefined
}

export interface Declared {
  readonly name: string
  readonly place: Place
  /** The line numbers of individual fields and settings, by name. */
  readonly lines?: Readonly<Record<string, number>>
  readonly isDeleted?: boolean
}

export interface DeclaredQueue extends Declared {
  /** The declared number, if `replicas` was lowered for a smaller cluster. */
  readonly uncappedReplicas?: number | undefined
  readonly partitions?: number | undefined
  readonly replicas?: number | undefined
  readonly failedRetentionMs?: number | undefined
  readonly limits?: LimitChanges | undefined
  readonly results?: { readonly retentionMs?: number } | undefined
}

export interface DeclaredTopic extends Omit<DeclaredQueue, 'failedRetentionMs' | 'limits' | 'results'> {
  /** null resets a setting to its default. */
  readonly configs: Readonly<Record<string, string | null>>
  /** The topic belongs to a queue, which determines its settings. The order of its records does not matter. */
  readonly isQueueTopic?: boolean
  /** A `topic()` without `config`, as in a consumer. It refers to the topic without defining it. */
  readonly isReference?: boolean
  /** A `topic()` or a queue defines it, so it supersedes what the cluster has recorded of programs. */
  readonly isFromProgram?: boolean
}

export const principalOf = ({ name, isGroup }: Pick<DeclaredUser, 'name' | 'isGroup'>): string =>
  isGroup ? name : `User:${name}`

/** The inverse of `principalOf`. Undefined for a principal that no file can declare. */
export function toDeclaredName(principal: string): Pick<DeclaredUser, 'name' | 'isGroup'> | undefined {
  const [, type, name] = /^(User|Group):(.+)/s.exec(principal) ?? []
  if (type === undefined) return undefined
  return type === 'User' ? { name } : { name: principal, isGroup: true }
}

/** A plan shows a user group as `principal Group:NAME`, because a group is a consumer group there. */
export const kindOf = ({ isGroup }: Pick<DeclaredUser, 'isGroup'>): 'user' | 'principal' =>
  isGroup ? 'principal' : 'user'

/** A user's `name` is the principal without the `User:` prefix. A user group's is the whole principal. */
export interface DeclaredUser extends Declared {
  /** A user group has only ACLs. */
  readonly isGroup?: true
  readonly authentication?: 'scram-sha-512' | 'tls' | 'tls-external' | undefined
  readonly password?: string | undefined
  /** Why the declared password is not available. The planner reports this if it needs the password. */
  readonly passwordProblem?: string
  readonly acls: readonly Required<AclBinding>[]
  /** The declared roles, whose ACLs are in `acls`. */
  readonly grants?: readonly Grant[]
  readonly quotas: Readonly<Record<string, number>>
  /** The only ACLs and quotas that a partial plan removes. */
  readonly removed?: { readonly acls: readonly Required<AclBinding>[]; readonly quotas: readonly string[] }
}

export interface DeclaredSubject extends Declared {
  readonly schema: ShownSchema
  readonly level?: string | undefined
  readonly isNormalized: boolean
  /** A serde cannot declare a compatibility level, so --complete does not reset it. */
  readonly isFromSerde?: boolean
}

export interface DeclaredConnector extends Declared {
  /** null removes a secret. An omitted secret is kept. */
  readonly configs: Readonly<Record<string, string | null>>
  readonly state?: 'running' | 'paused' | 'stopped' | undefined
}

export interface Declarations {
  readonly topics: readonly DeclaredTopic[]
  readonly queues: readonly DeclaredQueue[]
  readonly users: readonly DeclaredUser[]
  readonly subjects: readonly DeclaredSubject[]
  readonly connectors: readonly DeclaredConnector[]
  /** Input that is not applied, such as a Deployment. */
  readonly skipped: readonly Problem[]
}

export const NOTHING: Declarations = { topics: [], queues: [], users: [], subjects: [], connectors: [], skipped: [] }

const SHOWN_PROBLEMS_MAX = 50

export const formatPlace = ({ file, line }: Place): string => (line === undefined ? file : `${file}:${line}`)

export const formatProblem = ({ place, text }: Problem): string => `${formatPlace(place)}: ${text}`

export function formatProblems(problems: readonly Problem[]): string {
  const lines = [...new Set(problems.map(formatProblem))]
  const more = lines.length > SHOWN_PROBLEMS_MAX ? [`and ${lines.length - SHOWN_PROBLEMS_MAX} more`] : []
  return [...lines.slice(0, SHOWN_PROBLEMS_MAX), ...more].join('\n')
}

export function requireNoProblems(problems: readonly Problem[]): void {
  if (problems.length > 0) throw new Refusal('USAGE', formatProblems(problems))
}

/** The location of a field or setting, falling back to the location of the declaration. */
export function fieldPlace({ place, lines = {} }: Declared, field: string | undefined): Place {
  return field !== undefined && Object.hasOwn(lines, field) ? { file: place.file, line: lines[field] } : place
}

export function queueTopics({ name, results }: DeclaredQueue): string[] {
  const { topic, failedTopic } = queueLayout(name)
  return [topic, failedTopic, ...(results ? [resultsTopic(name)] : [])]
}

/** The topics that exist after a run. */
export function declaredTopicNames({ topics, queues }: Declarations): string[] {
  return [...topics.filter(({ isDeleted }) => !isDeleted).map(({ name }) => name), ...queues.flatMap(queueTopics)]
}

/** Rejects conflicting declarations of the same resource. */
export function mergeDeclarations(parts: readonly Declarations[]): Declarations {
  const problems: Problem[] = []
  const all = <K extends keyof Declarations>(kind: K) => parts.flatMap<Declarations[K][number]>((part) => part[kind])

  const merged = {
    topics: deduplicate('topic', unifyTopicSources(withoutNameOnlyTopics(all('topics'))), problems),
    queues: deduplicate('queue', all('queues'), problems),
    users: deduplicate('user', all('users'), problems),
    subjects: deduplicate('subject', unifySchemaSources(withSharedLevels(all('subjects'))), problems),
    connectors: deduplicate('connector', all('connectors'), problems),
    skipped: all('skipped')
  }
  const topics = merged.topics.map((topic) => mergeWithQueue(topic, merged.queues, problems))
  requireNoProblems([...problems, ...findCollisions(merged), ...topics.flatMap(findDeclaredPauses)])
  return { ...merged, topics }
}

/** A pause belongs to an operator, so a deployment neither starts nor ends one. */
function findDeclaredPauses(topic: DeclaredTopic): Problem[] {
  return PAUSE_SETTINGS.filter((setting) => Object.hasOwn(topic.configs, setting)).map((setting) => ({
    place: fieldPlace(topic, setting),
    text: `the topic ${topic.name} cannot declare ${setting}: use odradek queue pause and odradek queue resume`
  }))
}

/** True for a topic that declares only its name. */
export const isBare = ({ partitions, replicas, configs, isDeleted }: DeclaredTopic): boolean =>
  partitions === undefined && replicas === undefined && Object.keys(configs).length === 0 && !isDeleted

/** A `topic()` that has only types leaves the partitions and settings to another declaration. */
function withoutNameOnlyTopics(topics: readonly DeclaredTopic[]): DeclaredTopic[] {
  const shaped = new Set(topics.filter((topic) => !isBare(topic) && !topic.isDeleted).map(({ name }) => name))
  const defined = new Set(topics.filter((topic) => !topic.isReference && !topic.isDeleted).map(({ name }) => name))
  return topics.filter((topic) => !isBare(topic) || !(topic.isReference ? defined : shaped).has(topic.name))
}

/** A file may repeat what a `topic()` declares. */
function unifyTopicSources(topics: readonly DeclaredTopic[]): DeclaredTopic[] {
  const inPrograms = new Set(topics.filter(({ isFromProgram }) => isFromProgram).map(({ name }) => name))
  return topics.map((topic) => (inPrograms.has(topic.name) ? { ...topic, isFromProgram: true } : topic))
}

/** An export lists the topics of a queue. Such a topic may add settings to its queue, but must not contradict it. */
function mergeWithQueue(topic: DeclaredTopic, queues: readonly DeclaredQueue[], problems: Problem[]): DeclaredTopic {
  const queue = queues.find((each) => allQueueTopics(each).includes(topic.name))
  if (queue === undefined) return topic

  const [jobs, failed, results] = queueTopics(queue)
  const { replicas, failedRetentionMs } = queue
  const partitions = topic.name === jobs ? queue.partitions : 1
  let configs: Record<string, string | null> = { 'cleanup.policy': topic.name === failed ? 'delete' : 'compact' }
  if (topic.name === jobs) configs = { ...KEEP_RECORDS, ...toLimitSettings(queue.limits ?? {}) }
  if (topic.name === failed && failedRetentionMs !== undefined) {
    const { 'retention.bytes': _, ...required } = failedTopicSettings(undefined, failedRetentionMs)
    configs = required
  }
  if (topic.name === results) configs = resultsTopicSettings({ ...queue.results, isNew: false })

  const subject = `the topic ${topic.name} belongs to the queue at ${formatPlace(queue.place)}`
  if (topic.isDeleted) problems.push({ place: topic.place, text: `${subject}, so it cannot be deleted` })

  const declared: Record<string, unknown> = { partitions: topic.partitions, replicas: topic.replicas, ...topic.configs }
  for (const [field, value] of Object.entries({ partitions, replicas, ...configs })) {
    if (value === undefined || declared[field] === undefined || declared[field] === value) continue
    problems.push({ place: fieldPlace(topic, field), text: `${subject}, which needs ${field}=${value}` })
  }
  return {
    ...topic,
    isFromProgram: true,
    partitions: topic.partitions ?? partitions,
    replicas: topic.replicas ?? replicas,
    configs: { ...configs, ...topic.configs }
  }
}

function allQueueTopics(queue: DeclaredQueue): string[] {
  const topics = queueTopics(queue)
  return [...topics, setAsideTopic(topics[0])]
}

/** A serde cannot state a compatibility level, and leaves it to another declaration. */
function withSharedLevels(subjects: readonly DeclaredSubject[]): DeclaredSubject[] {
  const levels = new Map(subjects.flatMap(({ name, level }) => (level === undefined ? [] : [[name, level] as const])))
  const inYaml = new Set(subjects.filter(({ isFromSerde }) => !isFromSerde).map(({ name }) => name))
  return subjects.map((subject) => ({
    ...subject,
    level: subject.level ?? levels.get(subject.name),
    isFromSerde: !inYaml.has(subject.name)
  }))
}

/** Gives equivalent schemas the same source text, because serdes and files format the same schema differently. */
function unifySchemaSources(subjects: readonly DeclaredSubject[]): DeclaredSubject[] {
  return [...Map.groupBy(subjects, ({ name }) => name).values()].flatMap(([first, ...others]) => {
    const isSame = ({ schema }: DeclaredSubject) => isDeepStrictEqual(schemaLines(schema), schemaLines(first.schema))
    const text = first.schema.schema
    return [first, ...others.map((one) => (isSame(one) ? { ...one, schema: { ...one.schema, schema: text } } : one))]
  })
}

function deduplicate<T extends Declared>(kind: string, all: readonly T[], problems: Problem[]): T[] {
  const byName = new Map<string, T>()

  for (const declared of all) {
    const first = byName.get(declared.name)
    if (first === undefined) {
      byName.set(declared.name, declared)
      continue
    }

    const fields = Object.keys({ ...first, ...declared }) as (keyof T & string)[]
    const differing = fields.filter(
      (field) => field !== 'place' && field !== 'lines' && !isDeepStrictEqual(first[field], declared[field])
    )
    if (differing.length === 0) continue

    const how = differing.includes('isDeleted') ? 'and only one deletes it' : `with other ${differing.join(', ')}`
    const text = `the ${kind} ${declared.name} is also declared at ${formatPlace(first.place)}, ${how}`
    problems.push({ place: declared.place, text })
  }
  return [...byName.values()]
}

/**
 * Finds topic names that differ only in `.` and `_`. A broker detects this only after it has created the first topic.
 */
function findCollisions({ topics, queues }: Declarations): Problem[] {
  const queueOwned = queues.flatMap((queue) => allQueueTopics(queue).map((name) => ({ ...queue, name })))
  const seen = new Map<string, Declared>()
  const problems: Problem[] = []

  for (const topic of [...queueOwned, ...topics] as Declared[]) {
    const key = topic.name.replaceAll('.', '_')
    const first = seen.get(key)
    if (topic.isDeleted || first?.name === topic.name) continue

    seen.set(key, topic)
    if (first === undefined) continue

    const where = formatPlace(first.place)
    const text = `the topic ${topic.name} collides with ${first.name} at ${where}: Kafka treats . and _ as the same character`
    problems.push({ place: topic.place, text })
  }
  return problems
}
