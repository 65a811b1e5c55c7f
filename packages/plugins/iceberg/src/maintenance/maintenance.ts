// Schedules table maintenance. It runs in the background, one table at a time, and commits like any other writer, so a
// failure loses no data. The table's commit count selects the task that runs it.

import { errorText } from '@odradek/base'
import { RetriableError } from '@odradek/connect'
import { openStaging } from '../generations/staging.ts'
import { TableOffsets } from '../offsets.ts'
import { loadTable, type SinkEnvironment } from '../sink-environment.ts'
import { MissingFileError } from '../table/files.ts'
import { branchHead } from '../table/metadata.ts'
import { stagingBranch } from '../table/staging-names.ts'
import { ConflictError, type Table } from '../table/table.ts'
import { CREATED_PROPERTY } from '../table-columns.ts'
import { expireSnapshots } from './expiry.ts'
import { mergeFiles } from './merge.ts'
import { removeUnusedSchemas } from './schemas.ts'

/** Maintenance pauses for this multiple of its last running time. */
const REST_FACTOR = 3
/** Some readers cannot open an upsert table until maintenance has applied its equality deletes. */
const UPSERT_REST_MS_MAX = 1000
const ROUNDS_MAX = 10_000

async function isOvertaken(table: Table, error: unknown): Promise<boolean> {
  return (
    error instanceof ConflictError ||
    (error instanceof MissingFileError && (await table.refresh().catch((cause) => cause instanceof ConflictError)))
  )
}

export function isMaintained({ settings }: SinkEnvironment, { metadata }: Table): boolean {
  const tables = settings['iceberg.upkeep.tables']
  return tables === 'all' || (tables === 'created' && metadata.properties[CREATED_PROPERTY] === 'true')
}

export class Maintenance {
  readonly #environment: SinkEnvironment
  readonly #abort = new AbortController()
  /** By table. New deletes need a merge, but no expiry. */
  readonly #due = new Map<string, { expires: boolean }>()
  /** The tables whose catalog has refused to remove schemas. */
  readonly #keepingSchemas = new Set<string>()
  #running: Promise<void> | undefined
  #restsUntilMs = 0
  #isFinishing = false

  constructor(environment: SinkEnvironment) {
    this.#environment = environment
  }

  onCommit(table: Table): void {
    const { settings } = this.#environment
    if (!isMaintained(this.#environment, table)) return
    const expires = new TableOffsets(table, settings).read().commits % settings['iceberg.upkeep.commits'] === 0
    // Equality deletes make readers slow, and some readers refuse them.
    const summary = branchHead(table.metadata, settings.forTable(table.name).branch)?.summary
    const hasDeletes = settings.upserts && summary?.['total-equality-deletes'] !== '0'
    if (expires || hasDeletes) this.#setDue(table.name, { expires })
  }

  /** An earlier release, or a task without maintenance, may have left equality deletes. */
  onOpen(table: Table): void {
    const { upserts, forTable } = this.#environment.settings
    const summary = branchHead(table.metadata, forTable(table.name).branch)?.summary
    if (upserts && Number(summary?.['total-equality-deletes']) > 0) this.#setDue(table.name, { expires: false })
  }

  tick(): void {
    const { clock } = this.#environment.world
    const startMs = clock.monotonicMs()
    const [name] = this.#due.keys()
    if (name === undefined || this.#running !== undefined || startMs < this.#restsUntilMs) return
    this.#running = this.#runOnce(name)
      .catch((error) => this.report(name, error))
      .finally(() => {
        if (this.#environment.context.signal.aborted) this.#setDue(name, { expires: false })
        this.#running = undefined
        const endMs = clock.monotonicMs()
        const restMsMax = this.#environment.settings.upserts ? UPSERT_REST_MS_MAX : Number.POSITIVE_INFINITY
        this.#restsUntilMs = endMs + Math.min(REST_FACTOR * (endMs - startMs), restMsMax)
      })
  }

  /** Runs until all equality deletes are applied. A failed step does not prevent the others. */
  run(name: string): Promise<void> {
    return this.#runFully(name, { expires: true })
  }

  /** Applies the table's equality deletes, and leaves no background work that could conflict with the next commit. */
  async settle(name: string): Promise<void> {
    await this.#runFully(name, { expires: false }).catch((error) => this.report(name, error))
  }

  /** Call before the writer exits, since some readers cannot open a table that has equality deletes. */
  async finish(): Promise<void> {
    if (!this.#environment.settings.upserts) return
    this.#isFinishing = true
    await this.#running
    for (const name of [...this.#due.keys()]) await this.settle(name)
    this.#isFinishing = false
  }

  async #runFully(name: string, due: { expires: boolean }): Promise<void> {
    await this.#running
    this.#setDue(name, due)
    const failures: unknown[] = []
    for (let round = 0; round < ROUNDS_MAX && this.#due.has(name); round++)
      await this.#runOnce(name).catch((error) => failures.push(error))
    if (failures.length > 0) throw failures[0]
  }

  report(name: string, error: unknown): void {
    this.#environment.context.log(
      `the maintenance of ${name} has failed, but its rows are safe: ${errorText(error)}`,
      'WARN'
    )
  }

  #setDue(name: string, { expires }: { expires: boolean }): void {
    this.#due.set(name, { expires: expires || this.#due.get(name)?.expires === true })
  }

  async #runOnce(name: string): Promise<void> {
    const expires = this.#due.get(name)?.expires === true
    this.#due.delete(name)
    const signal = AbortSignal.any([
      this.#abort.signal,
      ...(this.#isFinishing ? [] : [this.#environment.context.signal])
    ])
    const table = await loadTable(this.#environment, name)
    if (table === undefined || !isMaintained(this.#environment, table)) return

    const failures: string[] = []
    const step = async (what: string, again: { expires: boolean }, work: () => Promise<unknown>) => {
      try {
        if (!signal.aborted) await work()
      } catch (error) {
        if (signal.aborted) return
        if (await isOvertaken(table, error)) this.#setDue(name, again)
        else failures.push(`${what}: ${errorText(error)}`)
      }
    }

    const { forTable, 'iceberg.upkeep.snapshots': kept } = this.#environment.settings
    const { branch } = forTable(name)
    if (expires) {
      await step('could not remove old snapshots or their files', { expires }, () =>
        expireSnapshots(table, branch, kept)
      )
      const staged = stagingBranch(table.metadata, branch)
      if (staged !== undefined)
        await step('could not expire staged snapshots', { expires }, () => expireSnapshots(table, staged, kept))
      await this.#removeSchemas(table, branch)
    }
    await step('could not merge small files and equality deletes', { expires: false }, async () => {
      const hasMore = await mergeFiles(this.#environment, table, signal)
      const staging = hasMore ? undefined : openStaging(table, branch)
      if (hasMore || (staging && (await mergeFiles(this.#environment, staging, signal))))
        this.#setDue(name, { expires: false })
    })
    if (failures.length > 0) throw new Error(failures.join('; '))
  }

  /** Catalogs that are built on Iceberg 1.8 or older cannot do this, so a refusal is reported once. */
  async #removeSchemas(table: Table, branch: string): Promise<void> {
    if (this.#keepingSchemas.has(table.name)) return
    await removeUnusedSchemas(table, branch).catch((error) => {
      if (!(error instanceof RetriableError || error instanceof ConflictError)) this.#keepingSchemas.add(table.name)
      this.#environment.context.log(`could not remove the unused schemas of ${table.name}: ${errorText(error)}`, 'WARN')
    })
  }

  async stop(): Promise<void> {
    this.#abort.abort()
    await this.#running
  }
}
