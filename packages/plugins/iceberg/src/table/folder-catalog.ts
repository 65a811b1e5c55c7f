// Tables without a server, in the layout of Iceberg's HadoopCatalog:
// WAREHOUSE/NAMESPACE/TABLE/metadata/vN.metadata.json. A commit is the creation of the next version. The highest
// version counts; version-hint.text only serves readers.

import { gunzipSync } from 'node:zlib'
import { errorText } from '@odradek/base'
import { RetriableError, type Settings } from '@odradek/connect'
import type { World } from '@odradek/world'
import { awsCredentials, BucketFiles } from './bucket-files.ts'
import { DiskFiles } from './disk-files.ts'
import { type Files, ignoreMissing, isInBucket } from './files.ts'
import {
  applyUpdates,
  checkMetadata,
  firstMetadata,
  formatJson,
  type NewTable,
  parseJson,
  type TableMetadata,
  type Update
} from './metadata.ts'
import type { Catalog, TableVersion } from './table.ts'

const LOAD_ATTEMPTS = 10
const REMOVED_AT_ONCE_MAX = 20

const parseVersion = (file: string): number => Number(/(?:^|\/)v(\d+)(\.gz)?\.metadata\.json$/.exec(file)?.[1] ?? 0)

function parseFile(location: string, bytes: Buffer): TableMetadata {
  try {
    return parseJson(location.endsWith('.gz.metadata.json') ? gunzipSync(bytes) : bytes)
  } catch (cause) {
    throw new Error(`${location} is damaged: ${(cause as Error).message}`, { cause })
  }
}

export class FolderCatalog implements Catalog {
  readonly #world: World
  readonly #warehouse: string
  readonly files: Files
  #hasWarned = false

  constructor(world: World, properties: Settings) {
    this.#world = world
    this.#warehouse = properties.warehouse.replace(/\/+$/, '')
    const access = { credentials: awsCredentials(world, properties, 's3.') }
    this.files = isInBucket(this.#warehouse) ? new BucketFiles(world, properties, () => access) : new DiskFiles(world)
  }

  location(name: string): string {
    return `${this.#warehouse}/${name.replaceAll('.', '/')}`
  }

  async load(name: string): Promise<TableVersion | undefined> {
    const folder = `${this.location(name)}/metadata`
    for (let attempt = 0; attempt < LOAD_ATTEMPTS; attempt++) {
      const metadataLocation = await this.#findLatest(folder)
      if (metadataLocation === undefined) return undefined
      const bytes = await this.files.read(metadataLocation).catch(ignoreMissing)
      // A writer may have died between its commit and the hint.
      const hint = await this.files.read(`${folder}/version-hint.text`).catch(ignoreMissing)
      if (Number(hint) !== parseVersion(metadataLocation)) await this.#writeHint(folder, metadataLocation)
      if (bytes === undefined || (await this.#findLatest(folder)) !== metadataLocation) continue
      const metadata = checkMetadata(name, parseFile(metadataLocation, bytes))
      await this.#checkLocation(metadata, metadataLocation)
      return { metadata, metadataLocation, files: this.files }
    }
    throw new RetriableError(`the table ${name} changes faster than it can be read`)
  }

  async create(name: string, table: NewTable): Promise<void> {
    const { random, clock } = this.#world
    const uuid = random
      .bytes(15)
      .toString('hex')
      .replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-')
    const location = this.location(name)
    const metadata = firstMetadata(table, { uuid, location, nowMs: clock.now() })
    await this.files.create(`${location}/metadata/v1.metadata.json`, Buffer.from(formatJson(metadata)))
  }

  async commit(name: string, base: TableVersion, updates: readonly Update[]): Promise<TableVersion | undefined> {
    const folder = `${this.location(name)}/metadata`
    const { properties, 'metadata-log': earlier = [], 'last-updated-ms': timeMs } = base.metadata
    const log = [...earlier, { 'metadata-file': base.metadataLocation, 'timestamp-ms': timeMs }]
    const kept = Math.max(1, Number(properties['write.metadata.previous-versions-max']) || 100)
    const metadata = {
      ...applyUpdates(base.metadata, updates, this.#world.clock.now()),
      'metadata-log': log.slice(-kept)
    }
    const metadataLocation = `${folder}/v${parseVersion(base.metadataLocation) + 1}.metadata.json`
    if ((await this.#findLatest(folder)) !== base.metadataLocation) return undefined
    if (!(await this.files.create(metadataLocation, Buffer.from(formatJson(metadata))))) return undefined
    await this.#writeHint(folder, metadataLocation)
    // A writer that wakes up late can create a version that was removed long ago. Its next load also corrects the hint.
    const names = await this.files.list(`${folder}/v`)
    const version = parseVersion(metadataLocation)
    const newest = names.reduce((highest, each) => Math.max(highest, parseVersion(each)), 0)
    if (metadata.properties['write.metadata.delete-after-commit.enabled'] === 'true') {
      const old = names.filter((each) => parseVersion(each) > 0 && parseVersion(each) < newest - kept)
      await this.#removeVersions(old.map((each) => `${folder}/${each}`))
    }
    return newest === version ? { metadata, metadataLocation, files: this.files } : undefined
  }

  /** The commit stands whatever happens here, and the next one tries again. */
  async #removeVersions(locations: readonly string[]): Promise<void> {
    try {
      for (const location of locations.slice(0, REMOVED_AT_ONCE_MAX)) await this.files.remove(location)
    } catch (error) {
      const level = this.#hasWarned ? 'DEBUG' : 'WARN'
      this.#world.logger.log(
        level,
        'odradek.connect.IcebergSink',
        `could not remove old metadata files: ${errorText(error)}`
      )
      this.#hasWarned = true
    }
  }

  /** The metadata of a copied folder names the files of the original, which maintenance would then remove. */
  async #checkLocation({ location }: TableMetadata, metadataLocation: string): Promise<void> {
    const plain = (path: string): string => path.replace(/^\w\w+:/, '').replace(/\/+/g, '/')
    if (plain(metadataLocation).startsWith(plain(`${location}/metadata/`))) return
    // Links and mounts give one folder several names, which only a new file can tell from a copy.
    const probe = `/.probe-${this.#world.random.bytes(8).toString('hex')}`
    const folder = metadataLocation.slice(0, metadataLocation.lastIndexOf('/'))
    await this.files.write(folder + probe, Buffer.of(0))
    const found = await this.files.read(`${location}/metadata${probe}`).catch(() => undefined)
    await this.files.remove(folder + probe)
    if (found === undefined)
      throw new Error(
        `${folder} was copied or moved from ${location}, and Iceberg's paths are absolute: use that location`
      )
  }

  #writeHint(folder: string, metadataLocation: string): Promise<void> {
    return this.files.replace(`${folder}/version-hint.text`, Buffer.from(String(parseVersion(metadataLocation))))
  }

  async #findLatest(folder: string): Promise<string | undefined> {
    const names = await this.files.list(`${folder}/v`)
    const latest = names.reduce((best, name) => (parseVersion(name) > parseVersion(best) ? name : best), '')
    return latest === '' ? undefined : `${folder}/${latest}`
  }
}
