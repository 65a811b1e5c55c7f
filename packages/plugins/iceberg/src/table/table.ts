// A table at its last seen version, and the commit loop: prepare the updates for that version, send them to the
// catalog, and reload and retry after a conflict or a lost response.

import { RetriableError, type Settings } from '@odradek/connect'
import { exactBackoffMs, type Pause, sleep, type World } from '@odradek/world'
import { AvroSchemas } from './avro-file.ts'
import { type Files, MissingFileError, requestedWaitMs } from './files.ts'
import { applyUpdates, type NewTable, type TableMetadata, type Update } from './metadata.ts'

const ATTEMPTS = 20
const WAIT_MS_MAX = 2000

export interface TableVersion {
  readonly metadata: TableMetadata
  readonly metadataLocation: string
  readonly files: Files
  /** The table's configuration from a REST catalog, such as a token for its commits. */
  readonly config?: Settings | undefined
}

/** A name has the levels of its namespace and the table, with dots between them. */
export interface Catalog {
  load(name: string): Promise<TableVersion | undefined>
  /** Does nothing when the table exists. */
  create(name: string, table: NewTable): Promise<void>
  /**
   * Applies all updates or none, and none if what they change differs from `base`. Undefined after a conflict, which
   * may be one with an earlier copy of the same request.
   */
  commit(name: string, base: TableVersion, updates: readonly Update[]): Promise<TableVersion | undefined>
}

/** Presents a part of a table as a table of its own. Both functions receive the stored metadata. */
interface TableView {
  project(stored: TableMetadata): TableMetadata
  translate(stored: TableMetadata, updates: readonly Update[]): readonly Update[]
}

/** The table has changed so that the work must begin again. */
export class ConflictError extends Error {}

export class Table {
  readonly world: World
  readonly name: string
  readonly avroSchemas = new AvroSchemas()
  readonly #catalog: Catalog
  readonly #view: TableView | undefined
  #version: TableVersion
  #metadata: TableMetadata
  #draftUpdates: Update[] | undefined

  static async load(world: World, catalog: Catalog, name: string): Promise<Table | undefined> {
    const version = await catalog.load(name)
    return version && new Table(world, catalog, name, version)
  }

  private constructor(world: World, catalog: Catalog, name: string, version: TableVersion, view?: TableView) {
    this.world = world
    this.name = name
    this.#catalog = catalog
    this.#view = view
    this.#version = version
    this.#metadata = view?.project(version.metadata) ?? version.metadata
  }

  get metadata(): TableMetadata {
    return this.#metadata
  }

  get isView(): boolean {
    return this.#view !== undefined
  }

  get isDraft(): boolean {
    return this.#draftUpdates !== undefined
  }

  get draftUpdates(): readonly Update[] {
    return this.#draftUpdates ?? []
  }

  /** From now on, commits change only this handle's metadata. Returns a handle that still commits to the catalog. */
  beginDraft(): Table {
    this.#draftUpdates = []
    return this.withView(this.#view)
  }

  /** Another handle on the stored table. Without an argument, it shows the table as readers see it. */
  withView(view?: TableView): Table {
    return new Table(this.world, this.#catalog, this.name, this.#version, view)
  }

  /** The table as it would be after these updates, for writing the files that are committed with them. */
  preview(updates: readonly Update[]): Table {
    if (updates.length === 0) return this
    const metadata = applyUpdates(this.metadata, updates, 0)
    return new Table(this.world, this.#catalog, this.name, { ...this.#version, metadata })
  }

  get files(): Files {
    return this.#version.files
  }

  slices(): Pause {
    return this.world.scheduler.slices('iceberg')
  }

  /** Paths never contain record data. */
  newPath(kind: 'data' | 'metadata'): string {
    return `${this.#ownPrefix(kind)}${this.world.random.bytes(12).toString('hex')}.${kind === 'data' ? 'parquet' : 'avro'}`
  }

  /** The UUID in the name distinguishes this table's files from files that were imported from another table. */
  isOwn(path: string): boolean {
    const prefix = path.replace(/[0-9a-f]{24}\.(parquet|avro)$/, '')
    return prefix !== path && (prefix === this.#ownPrefix('data') || prefix === this.#ownPrefix('metadata'))
  }

  /** Removes files that no snapshot has ever used. A failure only wastes space. */
  async discard(paths: readonly string[]): Promise<void> {
    try {
      for (const path of paths) {
        if (this.isOwn(path)) await this.files.remove(path)
      }
    } catch (error) {
      this.world.logger.log(
        'DEBUG',
        'odradek.connect.IcebergSink',
        `could not remove unused files of ${this.name}`,
        error
      )
    }
  }

  /** True when the table has changed. */
  async refresh(): Promise<boolean> {
    const [before, version] = [this.#version, await this.#catalog.load(this.name)]
    if (version?.metadata['table-uuid'] !== this.metadata['table-uuid'])
      throw new ConflictError(`the table ${this.name} was dropped`)
    // A draft keeps its metadata, but needs the renewed storage credentials.
    if (this.isDraft) this.#version = version
    else this.#setVersion(version)
    return version.metadataLocation !== before.metadataLocation
  }

  /**
   * `prepare` returns no updates when the table has what it wants, as it may after a lost response. `failuresMax`
   * limits the attempts that the catalog fails, but not those that lose a race.
   */
  async update(prepare: () => readonly Update[] | Promise<readonly Update[]>, failuresMax = ATTEMPTS): Promise<void> {
    let problem = 'every attempt conflicted with another writer'
    let [attempt, failures] = [0, 0]
    for (; attempt < ATTEMPTS && failures < failuresMax; attempt++) {
      let refusal: unknown
      let waitMs = this.world.random.below(exactBackoffMs({ initialMs: 20, maxMs: WAIT_MS_MAX }, attempt))
      let isPrepared = false
      try {
        const updates = await prepare()
        if (updates.length === 0) return
        if (this.#draftUpdates !== undefined) {
          this.#draftUpdates.push(...updates)
          this.#metadata = applyUpdates(this.#metadata, updates, 0)
          return
        }

        isPrepared = true
        const translated = this.#view?.translate(this.#version.metadata, updates) ?? updates
        const version = await this.#catalog.commit(this.name, this.#version, translated)
        if (version !== undefined) return this.#setVersion(version)
      } catch (error) {
        if (!isPrepared && !(error instanceof MissingFileError)) throw error
        if (error instanceof RetriableError) {
          failures++
          problem = error.message
          waitMs = Math.max(waitMs, requestedWaitMs(error))
        } else refusal = error
      }

      await sleep(this.world, waitMs)
      // Some catalogs call it an invalid request when a commit to another branch has taken the sequence number.
      if (!(await this.refresh()) && refusal !== undefined) throw refusal
    }
    throw new RetriableError(`the commit to ${this.name} has failed ${attempt} times: ${problem}`)
  }

  #setVersion(version: TableVersion): void {
    this.#metadata = this.#view?.project(version.metadata) ?? version.metadata
    this.#version = version
  }

  #ownPrefix(kind: 'data' | 'metadata'): string {
    const { properties, location, 'table-uuid': uuid } = this.metadata
    const folder = properties[`write.${kind}.path`] ?? `${location.replace(/\/$/, '')}/${kind}`
    return `${folder.replace(/\/$/, '')}/odradek-${uuid}-`
  }
}
