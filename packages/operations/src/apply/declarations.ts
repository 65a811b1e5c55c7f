// What files declare, in one model for YAML and for modules. Each declaration knows its file and line.
import { isDeepStrictEqual } from 'node:util'
import { setAsideTopic } from '@odradek/base'
import { type AclBinding, queueLayout } from '@odradek/client'
import { Refusal } from '../refusal.ts'
import { type ShownSchema, schemaLines } from '../schema-difference.ts'

export interface Place {
  readonly file: string
  readonly line?: number | undefined
}

/** A reason why nothing is changed, or why a change has failed. */
export interface Problem {
  readonly place: Place
  readonly text: string
  /** The code of the cluster's error, such as INVALID_REPLICATION_FACTOR. */
  readonly code?: string | undefined
}

export interface Declared {
  readonly name: string
  readonly place: Place
  /** The lines of single fields and settings, by their names. */
  readonly lines?: Readonly<Record<string, number>>
  readonly isDeleted?: boolean
}

export interface DeclaredQueue extends Declared {
  readonly partitions?: number | undefined
  readonly replicas?: number | undefined
  readonly failedRetentionMs?: number | undefined
}

export interface DeclaredTopic extends Omit<DeclaredQueue, 'failedRetentionMs'> {
  /** null returns a setting to its default. */
  readonly configs: Readonly<Record<string, string | null>>
  /** Its settings are those of the queue, and its records have no order. */
  readonly isOfQueue?: boolean
}

/** The name is that of the principal, without `User:`. */
export interface DeclaredUser extends Declared {
  readonly authentication?: 'scram-sha-512' | 'tls' | 'tls-external' | undefined
  readonly password?: string | undefined
  readonly acls: readonly Required<AclBinding>[]
  readonly quotas: Readonly<Record<string, number>>
}

export interface DeclaredSubject extends Declared {
  readonly schema: ShownSchema
  readonly level?: string | undefined
  readonly isNormalized: boolean
}

export interface DeclaredConnector extends Declared {
  /** null removes a secret, which otherwise stays. */
  readonly configs: Readonly<Record<string, string | null>>
  readonly state?: 'running' | 'paused' | 'stopped' | undefined
}

export interface Declarations {
  readonly topics: readonly DeclaredTopic[]
  readonly queues: readonly DeclaredQueue[]
  readonly users: readonly DeclaredUser[]
  readonly subjects: readonly DeclaredSubject[]
  readonly connectors: readonly DeclaredConnector[]
  /** What the files have besides, such as a Deployment. */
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

/** The place of a field or setting, or else of the whole declaration. */
export function fieldPlace({ place, lines = {} }: Declared, field: string | undefined): Place {
  return field !== undefined && Object.hasOwn(lines, field) ? { file: place.file, line: lines[field] } : place
}

export function queueTopics({ name }: DeclaredQueue): string[] {
  const { topic, failedTopic } = queueLayout(name)
  return [topic, failedTopic]
}

/** The topics that exist after a run. */
export function declaredTopicNames({ topics, queues }: Declarations): string[] {
  return [...topics.filter(({ isDeleted }) => !isDeleted).map(({ name }) => name), ...queues.flatMap(queueTopics)]
}

/** Refuses two declarations of one thing that differ. */
export function mergeDeclarations(parts: readonly Declarations[]): Declarations {
  const problems: Problem[] = []
  const all = <K extends keyof Declarations>(kind: K) => parts.flatMap<Declarations[K][number]>((part) => part[kind])

  const merged = {
    topics: withoutRepeats('topic', withoutBare(all('topics')), problems),
    queues: withoutRepeats('queue', all('queues'), problems),
    users: withoutRepeats('user', all('users'), problems),
    subjects: withoutRepeats('subject', withSharedTexts(withSharedLevels(all('subjects'))), problems),
    connectors: withoutRepeats('connector', all('connectors'), problems),
    skipped: all('skipped')
  }
  requireNoProblems([...problems, ...findCollisions(merged)])
  return merged
}

/** True for a topic that states nothing but its name. */
export const isBare = ({ partitions, replicas, configs, isDeleted }: DeclaredTopic): boolean =>
  partitions === undefined && replicas === undefined && Object.keys(configs).length === 0 && !isDeleted

/** A `topic()` that has only types leaves the partitions and settings to another declaration. */
function withoutBare(topics: readonly DeclaredTopic[]): DeclaredTopic[] {
  const shaped = new Set(topics.filter((topic) => !isBare(topic) && !topic.isDeleted).map(({ name }) => name))
  return topics.filter((topic) => !isBare(topic) || !shaped.has(topic.name))
}

/** A serde cannot state a compatibility level, and leaves it to another declaration. */
function withSharedLevels(subjects: readonly DeclaredSubject[]): DeclaredSubject[] {
  const levels = new Map(subjects.flatMap(({ name, level }) => (level === undefined ? [] : [[name, level] as const])))
  return subjects.map((subject) => ({ ...subject, level: subject.level ?? levels.get(subject.name) }))
}

/** A serde has its schema in one line, and a file has the same one in many. */
function withSharedTexts(subjects: readonly DeclaredSubject[]): DeclaredSubject[] {
  return [...Map.groupBy(subjects, ({ name }) => name).values()].flatMap(([first, ...others]) => {
    const isSame = ({ schema }: DeclaredSubject) => isDeepStrictEqual(schemaLines(schema), schemaLines(first.schema))
    const text = first.schema.schema
    return [first, ...others.map((one) => (isSame(one) ? { ...one, schema: { ...one.schema, schema: text } } : one))]
  })
}

function withoutRepeats<T extends Declared>(kind: string, all: readonly T[], problems: Problem[]): T[] {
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

/** A broker finds these only after it has created the first of the two. */
function findCollisions({ topics, queues }: Declarations): Problem[] {
  const ofQueues = queues.flatMap((queue) => {
    const [jobs, failed] = queueTopics(queue)
    return [jobs, failed, setAsideTopic(jobs)].map((name) => ({ ...queue, name }))
  })
  const seen = new Map<string, Declared>()
  const problems: Problem[] = []

  for (const topic of [...ofQueues, ...topics] as Declared[]) {
    const key = topic.name.replaceAll('.', '_')
    const first = seen.get(key)
    const isOfQueue = first?.name === topic.name
    if (topic.isDeleted && !isOfQueue) continue

    seen.set(key, topic)
    if (first === undefined) continue

    const where = formatPlace(first.place)
    const text = isOfQueue
      ? `the topic ${topic.name} belongs to the queue at ${where}, which sets it up: apply other settings in a run without the queue`
      : `the topic ${topic.name} collides with ${first.name} at ${where}: Kafka takes . and _ for the same`
    problems.push({ place: topic.place, text })
  }
  return problems
}
