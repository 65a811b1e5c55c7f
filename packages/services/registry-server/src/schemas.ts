// One request's operations on schemas and their references. A reference is always a version in the registry: nothing is
// read from the network or the disk.
//
// Decisions are synchronous, but must not block other requests. A job that is large, or that follows many small jobs,
// therefore interrupts its decision. `decide` waits, and then restarts the decision on the current state, reusing the
// outcomes so far.

import type { World } from '@odradek/world'
import { type Import, REASONS_MAX, type Reason } from './formats/format.ts'
import { type Job, Jobs, type Outcome, type Question, type Results } from './jobs.ts'
import { type Content, type Level, schemaTypeName, type Version } from './records.ts'
import { Code, errorText, Interruption, refuse } from './refusal.ts'
import type { State } from './state.ts'
import { qualify } from './subjects.ts'

const IMPORTS_MAX = 1000
const IMPORT_DEPTH_MAX = 100
const IMPORTED_CHARACTERS_MAX = 8_000_000
const SMALL_JOB_CHARACTERS_MAX = 32_000
const TURN_CHARACTERS_MAX = 64_000
const DECISION_MS = 60_000

export type Located = Content & { readonly subject: string; readonly version?: number }

export interface SchemasOptions {
  readonly world: Pick<World, 'clock' | 'timers'>
  /** Runs a large job off the event loop. */
  readonly runElsewhere?: (job: Job) => Promise<Outcome>
}

/** What the requests of a registry share. */
export const createSchemaCaches = () => ({
  jobs: new Jobs(),
  identities: { plain: new WeakMap<Located, string>(), normal: new WeakMap<Located, string>() }
})

export class Schemas {
  readonly #options: SchemasOptions
  readonly #caches: ReturnType<typeof createSchemaCaches>
  readonly #outcomes = new Map<string, Outcome>()
  /** A number for each text keeps the keys of the outcomes short. */
  readonly #numbers = new Map<string, number>()
  #charactersInTurn = 0

  constructor(options: SchemasOptions, caches: ReturnType<typeof createSchemaCaches>) {
    this.#options = options
    this.#caches = caches
  }

  async load(schemaType: string): Promise<void> {
    if (!(await this.#caches.jobs.load(schemaType))) refuse(Code.INVALID_SCHEMA, `Invalid schema type ${schemaType}`)
  }

  /** The methods below may be called only within `decision`, which may run several times. */
  async decide<T>(decision: () => T | Promise<T>): Promise<T> {
    const { clock } = this.#options.world
    for (const deadlineMs = clock.monotonicMs() + DECISION_MS; clock.monotonicMs() < deadlineMs;) {
      try {
        return await decision()
      } catch (error) {
        if (!(error instanceof Interruption)) throw error
        await error.wait().catch((cause) => refuse(Code.BUSY, `The schema was not checked: ${errorText(cause)}`))
        this.#charactersInTurn = 0
      }
    }
    return refuse(Code.BUSY, `The schemas were not checked within ${DECISION_MS} ms`)
  }

  /** Refuses the schema if the job fails. */
  ask<Q extends Question>(state: State, schema: Located, question: Q): Results[Q['kind']] {
    const { result, failure } = this.#outcome(state, [schema], question)
    if (failure === undefined) return result as Results[Q['kind']]
    return refuse(Code.INVALID_SCHEMA, `Invalid schema of type ${schemaTypeName(schema)}: ${failure}`)
  }

  /** A canonical string for the schema. Falls back to the source if it cannot be parsed, as from another registry. */
  identity(state: State, schema: Located, { normalize }: { normalize: boolean }): string {
    const known = this.#caches.identities[normalize ? 'normal' : 'plain']
    const identity = known.get(schema) ?? this.#outcome(state, [schema], { kind: 'identity', normalize }).result
    if (typeof identity !== 'string') return schema.schema
    known.set(schema, identity)
    return identity
  }

  /** Returns the incompatibilities with the newest version in `previous` that has any. */
  incompatibilities(state: State, schema: Located, level: Level, previous: readonly Version[]): string[] {
    if (level === 'NONE') return []
    for (const old of level.endsWith('TRANSITIVE') ? previous.toReversed() : previous.slice(-1)) {
      const texts = this.#reasons(state, { schema, old }, level)
        .slice(0, REASONS_MAX)
        .map((each) => `{errorType:'${each.errorType}', description:'${each.description}'}`)
      if (texts.length > 0) return [...texts, `{oldSchemaVersion: ${old.version}}`, `{compatibility: '${level}'}`]
    }
    return []
  }

  #reasons(state: State, { schema, old }: { schema: Located; old: Located }, level: Level): Reason[] {
    const errorType = 'NOT_COMPARABLE'
    if (schemaTypeName(old) !== schemaTypeName(schema))
      return [{ errorType, description: `the old schema is ${schemaTypeName(old)}` }]
    const reasons: Reason[] = []
    for (const [exempt, pair, roles] of [
      ['FORWARD', [schema, old], 'the new schema reads the old'],
      ['BACKWARD', [old, schema], 'the old schema reads the new']
    ] as const) {
      if (level.startsWith(exempt)) continue
      const { result, failure } = this.#outcome(state, pair, { kind: 'compare' })
      if (failure !== undefined) return [...reasons, { errorType, description: failure }]
      for (const each of result as Reason[]) reasons.push({ ...each, description: `${each.description} (${roles})` })
    }
    return reasons
  }

  #outcome(state: State, located: readonly Located[], question: Question): Outcome {
    let schemas: Job['schemas']
    try {
      schemas = located.map((each) => ({
        schemaType: schemaTypeName(each),
        schema: each.schema,
        imports: collectImports(state, each),
        traits: state.traits
      }))
    } catch (error) {
      return { failure: errorText(error) }
    }
    const job = { question, schemas }
    let characters = 0
    const key = JSON.stringify(job, (name, value) => {
      if (name !== 'schema') return value
      characters += value.length
      if (!this.#numbers.has(value)) this.#numbers.set(value, this.#numbers.size)
      return this.#numbers.get(value)
    })
    const known = this.#outcomes.get(key)
    if (known !== undefined) return known
    const { world, runElsewhere } = this.#options
    if (characters > SMALL_JOB_CHARACTERS_MAX && runElsewhere !== undefined)
      throw new Interruption(async () => void this.#outcomes.set(key, await runElsewhere(job)))
    if (this.#charactersInTurn > TURN_CHARACTERS_MAX)
      throw new Interruption(() => new Promise((resolve) => world.timers.schedule(1, resolve)))
    this.#charactersInTurn += characters
    const outcome = this.#caches.jobs.run(job)
    this.#outcomes.set(key, outcome)
    return outcome
  }
}

function collectImports(state: State, root: Located): Import[] {
  const imports = new Map<string, Import>()
  let characters = 0
  const visit = (parent: Located, path: readonly Located[]): void => {
    for (const { name, subject, version } of parent.references ?? []) {
      const found = state.version(qualify(subject, { parent: parent.subject }), version)
      if (found === undefined) throw new Error(`its reference to version ${version} of ${subject} does not exist`)
      if (path.includes(found)) throw new Error(`its references are circular at ${subject}`)
      if (schemaTypeName(found) !== schemaTypeName(root)) throw new Error(`${subject} is ${schemaTypeName(found)}`)
      const key = `${found.version} ${found.subject}\n${name}`
      if (imports.has(key)) continue
      characters += found.schema.length
      if (path.length >= IMPORT_DEPTH_MAX || imports.size >= IMPORTS_MAX || characters > IMPORTED_CHARACTERS_MAX)
        throw new Error('its references are too many, too deep or too large')
      visit(found, [...path, found])
      imports.set(key, { name, schema: found.schema })
    }
  }
  visit(root, [])
  return [...imports.values()]
}
