// The types of a plan, and `Draft`, which collects the output of the planners for all resource kinds.
import { errorText, OdradekError } from '@odradek/base'
import type { Outcomes } from '@odradek/client'
import type { Queue, QueueOptions } from '@odradek/queue'
import { firstCause } from '../../cluster/groups.ts'
import type { ProbedRegistry } from '../../cluster/whole-lists.ts'
import type { ShownSchema } from '../../schema-difference.ts'
import type { TaskClients, TaskOptions } from '../../tasks/task.ts'
import { type Declared, fieldPlace, type Place, type Problem } from '../declarations.ts'

/** The methods of a SchemaRegistry that a plan and an export need. */
export interface Registry extends ProbedRegistry {
  subjects(): Promise<string[]>
  versions(subject: string, options?: { readonly deleted?: boolean }): Promise<number[]>
  getVersion(subject: string, version: number | 'latest'): Promise<ShownSchema & { readonly version: number }>
  lookup(subject: string, schema: Partial<ShownSchema>, options: Normalizing): Promise<{ readonly version: number }>
  register(subject: string, schema: Partial<ShownSchema>, options: Normalizing): Promise<number>
  checkCompatibility(
    subject: string,
    schema: Partial<ShownSchema>,
    options: Normalizing & { version: 'all' }
  ): Promise<{ isCompatible: boolean; messages: readonly string[] }>
  listChangedMeanings(subject: string, schema: Partial<ShownSchema>, options: Normalizing): Promise<string[]>
  compatibilityLevel(subject: string, options?: { readonly defaultToGlobal?: boolean }): Promise<string | undefined>
  setCompatibilityLevel(subject: string, options: { level: string }): Promise<void>
  deleteConfig(subject: string): Promise<void>
  deleteSubject(subject: string): Promise<unknown>
}

interface Normalizing {
  readonly normalize?: boolean
}

export interface ApplyClients extends TaskClients {
  /** Returns a new client, which the run closes. */
  openQueue(
    name: string,
    shape: Pick<QueueOptions, 'partitions' | 'replicationFactor' | 'failedRetentionMs' | 'limits'> & {
      readonly results?: { readonly retentionMs?: number }
    }
  ): Queue
  readonly registry?: Registry | undefined
  /** The URL of a Kafka Connect worker's REST API. */
  readonly connectUrl?: string | undefined
  /** The principal of `admin`, such as `User:alice`, if it can be derived from the login. */
  readonly caller?: string | undefined
  readonly callerPassword?: string | undefined
}

export type Kind = 'topic' | 'queue' | 'user' | 'principal' | 'subject' | 'connector'

export interface Change {
  readonly action: 'create' | 'change' | 'delete'
  readonly kind: Kind
  readonly name: string
  readonly place: Place
  readonly details: readonly string[]
  /** The consequences that need consent. */
  readonly losses: readonly string[]
}

/** Information for the user that does not affect the run. */
export interface Note {
  readonly kind: Kind
  readonly name: string
  readonly text: string
}

/** A failed connector or task. It does not block a run, because the run may fix it. */
export interface Fault extends Problem {
  readonly name: string
}

/**
 * The order of writes. Schemas come first, because a registry cannot test all of them in advance. ACLs are added
 * before any is removed, and deletions come last.
 */
export const STAGES = [
  'schemas',
  'new topics',
  'replicas',
  'partitions',
  'settings',
  'queues',
  'grants',
  'connectors',
  'revocations',
  'deletions',
  // Passwords are set after the result is verified, because one of them may be the caller's own.
  'passwords'
] as const

export interface Step {
  readonly stage: (typeof STAGES)[number]
  run(report: Report, options: TaskOptions): Promise<void>
}

/** The state of a declared connector after the run. */
export interface PlannedConnector {
  readonly name: string
  /** Includes the retained secrets. */
  readonly configs: Readonly<Record<string, string>>
  /** The names of the retained secrets. */
  readonly secrets: readonly string[]
  /** New tasks authenticate again. Paused or resumed tasks keep their session. */
  readonly startsTasks: boolean
}

export interface PlanOptions {
  /** Creates missing resources and only reports other differences, so that an outdated file undoes nothing. */
  readonly onlyMissing?: boolean
  /** Resets whatever the declaration of a resource omits. */
  readonly isComplete?: boolean
  /** The declarations contain only changes, so whatever they omit is kept without a note. */
  readonly isPartial?: boolean
  /** The plan only reports drift and is never executed, so it needs no passwords. */
  readonly isCheck?: boolean
  /** The user has consented to losses in advance, so a declared retention also replaces a changelog's sentinel. */
  readonly allowsLoss?: boolean
}

export class Draft {
  readonly changes: Change[] = []
  readonly differences: Change[] = []
  readonly notes: Note[] = []
  readonly problems: Problem[] = []
  readonly faults: Fault[] = []
  readonly steps: Step[] = []
  readonly connectors: PlannedConnector[] = []
  passwordCount = 0
  readonly clients: ApplyClients
  readonly onlyMissing: boolean
  readonly isComplete: boolean
  readonly isPartial: boolean
  readonly isCheck: boolean
  readonly allowsLoss: boolean

  constructor(
    clients: ApplyClients,
    { onlyMissing = false, isComplete = false, isPartial = false, isCheck = false, allowsLoss = false }: PlanOptions
  ) {
    this.clients = clients
    this.onlyMissing = onlyMissing
    this.isComplete = isComplete
    this.isPartial = isPartial
    this.isCheck = isCheck
    this.allowsLoss = allowsLoss
  }

  /** Returns whether the run makes the change. If not, it is listed as a difference. */
  add(change: Pick<Change, 'action' | 'kind' | 'details'> & Partial<Change>, { name, place }: Declared): boolean {
    const isMade = change.action === 'create' || !this.onlyMissing
    const list = isMade ? this.changes : this.differences
    list.push({ name, place, losses: [], ...change })
    return isMade
  }

  /** Adds a loss to an entry of `changes`. */
  addLoss({ kind, name }: Change, loss: string): void {
    const index = this.changes.findIndex((change) => change.kind === kind && change.name === name)
    this.changes[index] = { ...this.changes[index], losses: [...this.changes[index].losses, loss] }
  }

  refuse(declared: Declared, text: string, field?: string): void {
    this.problems.push({ place: fieldPlace(declared, field), text })
  }

  /** Records a problem for a failed read or a rejected validation. `what` starts the message. */
  fail(declared: Declared, what: string, error: unknown): void {
    this.problems.push(toProblem(declared, what, error))
  }

  step(stage: Step['stage'], run: Step['run']): void {
    this.steps.push({ stage, run })
  }
}

/** Collects the completed actions and the failures of a run. */
export class Report {
  readonly done: string[] = []
  readonly failures: Problem[] = []

  /**
   * Records the outcome of an action. `what` is imperative, such as `create the topic orders`. The error codes in
   * `ignoredCodes` indicate that a concurrent run did it first, and are ignored.
   */
  add(declared: Declared, what: string, error: unknown, ignoredCodes: readonly string[] = []): void {
    if (error === undefined) this.done.push(what)
    else if (!ignoredCodes.includes(firstCause(error).code))
      this.failures.push(toProblem(declared, `cannot ${what}`, error))
  }

  async attempt(declared: Declared, what: string, action: () => Promise<unknown>): Promise<void> {
    this.add(declared, what, await action().then(() => undefined, operational))
  }
}

/** For a `catch`: returns an operational error, and rethrows a bug. */
export function operational(error: unknown): OdradekError {
  if (error instanceof OdradekError) return error
  throw error
}

/** Locates the problem at the setting that the error message mentions, if any. */
function toProblem(declared: Declared, what: string, error: unknown): Problem {
  const cause = firstCause(error)
  const message = errorText(cause)
  // Foreign text: Kafka's protocol identifies the rejected setting only in the error message.
  const field = message.match(/[\w.]*\w/g)?.find((word) => word.includes('.') && declared.lines?.[word] !== undefined)
  return {
    place: fieldPlace(declared, field),
    text: `${what}: ${message}${registryLoginHint(cause)}`,
    code: cause.code
  }
}

/** Empty unless a schema registry has responded with 401. */
export function registryLoginHint(error: object): string {
  if (!('status' in error) || error.status !== 401) return ''
  return '. To log in to the registry with your Kafka credentials, add -X basic.auth.credentials.source=SASL_INHERIT'
}

/** A controller accepts at most 10,000 metadata records per request. */
const BATCH_WEIGHT_MAX = 4000

/** Splits a call for many items into batches. `weigh` estimates the number of metadata records for an item. */
export async function inBatches<T, V>(
  items: readonly T[],
  call: (batch: T[]) => { outcomes(): Promise<Outcomes<V>> },
  weigh: (item: T) => number = () => 1
): Promise<Outcomes<V>> {
  const batches: T[][] = []
  let room = 0
  for (const item of items) {
    if (weigh(item) > room) {
      batches.push([])
      room = BATCH_WEIGHT_MAX
    }
    batches[batches.length - 1].push(item)
    room -= weigh(item)
  }

  const all: Outcomes<V>[] = []
  for (const batch of batches) all.push(await call(batch).outcomes())
  return {
    values: new Map(all.flatMap(({ values }) => [...values])),
    errors: new Map(all.flatMap(({ errors }) => [...errors]))
  }
}
