// A client of Iceberg's REST catalog. The catalog may add properties, among them keys for the files of each table.

import { type AwsCredentialsSource, encodeComponent, type S3Credentials } from '@odradek/aws'
import { isJsonObject } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import type { HttpResponse, World } from '@odradek/world'
import { parseObject } from '../../http/oauth.ts'
import { awsCredentials, awsKeys, BucketFiles } from './bucket-files.ts'
import { DiskFiles } from './disk-files.ts'
import { type Files, isInBucket, isOnDisk, retried } from './files.ts'
import { checkMetadata, type NewTable, parseJson, type TableMetadata, type Update } from './metadata.ts'
import { RestSession } from './rest-session.ts'
import type { Catalog, TableVersion } from './table.ts'

const CONFLICT = 409

interface TableResponse {
  readonly metadata: TableMetadata
  readonly 'metadata-location': string
  readonly config?: Settings
  readonly 'storage-credentials'?: readonly { readonly prefix: string; readonly config: Settings }[]
}

function parseResponse<T>({ status, body }: HttpResponse, action: string): T {
  if (status < 300 && /^\s*\{/.test(body.toString('utf8', 0, 100))) return parseJson(body)
  const { error } = parseObject(body)
  const reason = isJsonObject(error) ? `: ${String(error.message).slice(0, 500)}` : ''
  throw new Error(`the catalog refuses to ${action} (HTTP ${status})${reason}`)
}

function vendedProperties({ config, metadata, 'storage-credentials': all }: TableResponse): Settings {
  const fitting = (all ?? []).filter(({ prefix }) => `${metadata.location}/`.startsWith(prefix))
  return { ...config, ...fitting.sort((a, b) => b.prefix.length - a.prefix.length)[0]?.config }
}

function requirements(base: TableMetadata, updates: readonly Update[]): object[] {
  const ref = (name: string) => ({
    type: 'assert-ref-snapshot-id',
    ref: name,
    'snapshot-id': base.refs[name]?.['snapshot-id'] ?? null
  })
  const equal = (name: string, value: number) => ({ type: `assert-${name}`, [name]: value })
  const found: object[] = [{ type: 'assert-table-uuid', uuid: base['table-uuid'] }]
  if (updates.some(({ action }) => action.startsWith('remove-'))) found.push(...Object.keys(base.refs).map(ref))
  for (const update of updates) {
    if (update.action === 'set-snapshot-ref') found.push(ref(update['ref-name']))
    if (update.action === 'add-spec') found.push(equal('last-assigned-partition-id', base['last-partition-id']))
    if (update.action === 'remove-schemas') found.push(equal('current-schema-id', base['current-schema-id']))
    if (update.action !== 'add-schema') continue
    found.push(equal('current-schema-id', base['current-schema-id']))
    found.push(equal('last-assigned-field-id', base['last-column-id']))
  }
  return found
}

export class RestCatalog implements Catalog {
  readonly #world: World
  readonly #given: Settings
  readonly #session: RestSession
  #properties: Settings | undefined
  #ownKeys: AwsCredentialsSource | undefined

  constructor(world: World, properties: Settings) {
    this.#world = world
    this.#given = properties
    this.#session = new RestSession(world, properties)
  }

  async load(name: string): Promise<TableVersion | undefined> {
    const found = await this.#fetch(name)
    if (found === undefined) return undefined
    const metadata = checkMetadata(name, found.metadata)
    return { metadata, metadataLocation: found['metadata-location'], files: this.#openFiles(name, found) }
  }

  async create(name: string, table: NewTable): Promise<void> {
    const { namespaces, tables } = await this.#urls(name)
    const levels = name.split('.')
    // A namespace may exist although this user may not create it, so only the table's response counts.
    for (let depth = 1; depth < levels.length; depth++)
      await this.#send(namespaces, { namespace: levels.slice(0, depth), properties: {} })
    const response = await this.#send(tables, { name: levels.at(-1), ...table, 'stage-create': false })
    if (response.status !== CONFLICT) parseResponse(response, `create the table ${name}`)
  }

  async commit(name: string, base: TableVersion, updates: readonly Update[]): Promise<TableVersion | undefined> {
    const request = { requirements: requirements(base.metadata, updates), updates }
    const response = await this.#session.send((await this.#urls(name)).table, request)
    if (response.status === CONFLICT) return undefined
    const found = parseResponse<TableResponse>(response, `commit to the table ${name}`)
    return { ...base, metadata: checkMetadata(name, found.metadata), metadataLocation: found['metadata-location'] }
  }

  async #fetch(name: string): Promise<TableResponse | undefined> {
    const response = await this.#send((await this.#urls(name)).table)
    return response.status === 404 ? undefined : parseResponse(response, `load the table ${name}`)
  }

  #openFiles(name: string, table: TableResponse): Files {
    const { location } = table.metadata
    if (isOnDisk(location)) return new DiskFiles(this.#world)
    if (!isInBucket(location)) throw new Error(`the table ${name} is at ${location}; only S3 and folders are supported`)
    this.#ownKeys ??= awsCredentials(this.#world, this.#properties ?? {}, 's3.')
    const own = this.#ownKeys
    let vended = awsKeys(vendedProperties(table), 's3.')
    const credentials: S3Credentials = {
      get: async () => vended ?? (await own.get()),
      renew: async () => {
        vended &&= awsKeys(vendedProperties((await this.#fetch(name)) ?? table), 's3.')
        return vended ?? (await own.renew())
      }
    }
    return new BucketFiles(this.#world, { ...this.#properties, ...vendedProperties(table) }, credentials)
  }

  #send(url: string, body?: object): Promise<HttpResponse> {
    return retried(this.#world, () => this.#session.send(url, body))
  }

  async #urls(name: string): Promise<{ namespaces: string; tables: string; table: string }> {
    this.#properties ??= await this.#configure()
    const { uri, prefix, 'namespace-separator': separator = '%1F' } = this.#properties
    const levels = name.split('.').map(encodeComponent)
    const namespaces = `${uri.replace(/\/+$/, '')}/v1/${prefix ? `${prefix}/` : ''}namespaces`
    const tables = `${namespaces}/${levels.slice(0, -1).join(separator)}/tables`
    return { namespaces, tables, table: `${tables}/${levels.at(-1)}` }
  }

  async #configure(): Promise<Settings> {
    const { uri, warehouse } = this.#given
    const query = warehouse === undefined ? '' : `?warehouse=${encodeComponent(warehouse)}`
    const response = await this.#send(`${uri.replace(/\/+$/, '')}/v1/config${query}`)
    const { defaults, overrides } = parseResponse<Record<string, Settings>>(response, 'give its configuration')
    return { ...defaults, ...this.#given, ...overrides }
  }
}
