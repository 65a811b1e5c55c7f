// A client of Iceberg's REST catalog. The catalog may add properties, among them keys for the files of each table.

import { encodeComponent, type S3Credentials } from '@odradek/aws'
import { parseJsonFields } from '@odradek/base'
import { RetriableError, type Settings } from '@odradek/connect'
import type { HttpResponse, World } from '@odradek/world'
import type { Advise } from '../columns/rules.ts'
import { awsCredentials } from './bucket-files.ts'
import { DiskFiles } from './disk-files.ts'
import { type Files, isInBucket, isOnDisk, retried } from './files.ts'
import { checkMetadata, formatJson, type NewTable, type TableMetadata, type Update } from './metadata.ts'
import { DELEGATION, hasVendedKeys, openRestFiles, REMOTE_SIGNING, type TableResponse } from './rest-files.ts'
import { hasTableToken, LOGIN_STATUSES, parseResponse, RestSession } from './rest-session.ts'
import { GENERATIONS_PREFIX, stagingBranch } from './staging-names.ts'
import type { Catalog, TableVersion } from './table.ts'

const BAD_REQUEST = 400
const CONFLICT = 409
const NEW_TABLES = 'new-tables.location'
const CREATE_NAMESPACE = 'POST /v1/{prefix}/namespaces'

interface Configuration {
  readonly properties: Settings
  /** Without this list a catalog has all the endpoints that the sink uses. */
  readonly endpoints: readonly string[] | undefined
  readonly ownKeys: S3Credentials
}

const isTrue = (value: string | undefined): boolean => value?.toLowerCase() === 'true'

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
    if (update.action === 'add-schema') found.push(equal('last-assigned-field-id', base['last-column-id']))
    if (update.action === 'remove-schemas' || update.action === 'set-current-schema')
      found.push(equal('current-schema-id', base['current-schema-id']))
  }
  found.push(...generationBranches(base, updates).map(ref))
  return [...new Map(found.map((each) => [formatJson(each), each])).values()]
}

/** No requirement covers properties. A branch and its staging branch share theirs, so a commit asserts both heads. */
function generationBranches(base: TableMetadata, updates: readonly Update[]): string[] {
  const changed = updates.flatMap((update) => (update.action === 'set-properties' ? Object.keys(update.updates) : []))
  return [...Object.keys(base.properties), ...changed]
    .filter((key) => key.startsWith(GENERATIONS_PREFIX))
    .map((key) => key.slice(GENERATIONS_PREFIX.length))
    .flatMap((branch) => [branch, stagingBranch(base, branch) ?? branch])
}

export class RestCatalog implements Catalog {
  readonly #world: World
  readonly #given: Settings
  readonly #session: RestSession
  #configuration: Configuration | undefined
  /** The access delegation that is requested with each table. */
  #delegation: 'vended-credentials' | 'remote-signing' | undefined
  #lacksOwnKeys = false

  constructor(world: World, properties: Settings, advise?: Advise) {
    this.#world = world
    this.#given = properties
    this.#session = new RestSession(world, properties, advise)
    if (isTrue(properties[REMOTE_SIGNING])) this.#delegation = 'remote-signing'
  }

  async load(name: string): Promise<TableVersion | undefined> {
    const first = await this.#fetch(name)
    if (first === undefined) return undefined
    const { location } = checkMetadata(name, first.metadata)
    if (!isOnDisk(location) && !isInBucket(location))
      throw new Error(`the table ${name} is at ${location}; only S3 and folders are supported`)

    const found = isOnDisk(location) ? first : await this.#withAccess(name, first)
    return {
      metadata: checkMetadata(name, found.metadata),
      metadataLocation: found['metadata-location'],
      files: isOnDisk(location) ? new DiskFiles(this.#world) : await this.#openBucket(name, found),
      config: found.config
    }
  }

  async create(name: string, table: NewTable): Promise<void> {
    const { properties, endpoints } = await this.#configure()
    const { namespaces, namespace } = await this.#urls(name)
    const levels = name.split('.')
    // A namespace may exist although this user may not create it, so only the table's response counts.
    if (endpoints?.includes(CREATE_NAMESPACE) ?? true) {
      for (let depth = 1; depth < levels.length; depth++)
        await this.#send(namespaces, { namespace: levels.slice(0, depth), properties: {} })
    }

    const createIn = (folder: string | undefined): Promise<HttpResponse> => {
      const location = folder && `${folder.replace(/\/+$/, '')}/${levels.at(-1)}`
      return this.#send(`${namespace}/tables`, { name: levels.at(-1), location, ...table, 'stage-create': false })
    }
    const root = properties[NEW_TABLES]
    let response = await createIn(root && [root.replace(/\/+$/, ''), ...levels.slice(0, -1)].join('/'))

    // Glue chooses no location itself.
    const wantsLocation = (): boolean =>
      root === undefined && response.status === BAD_REQUEST && /location/i.test(String(response.body))
    const folder = wantsLocation() ? await this.#findFolder(namespace) : undefined
    if (folder !== undefined) response = await createIn(folder)

    if (response.status === CONFLICT) return
    const advice = `; to give it a location, ${this.#session.advise([`iceberg.catalog.${NEW_TABLES}`, 's3://BUCKET/PREFIX'])}`
    try {
      parseResponse(response, `create the table ${name}`)
    } catch (error) {
      throw wantsLocation() ? new Error((error as Error).message + advice) : error
    }
  }

  async commit(name: string, base: TableVersion, updates: readonly Update[]): Promise<TableVersion | undefined> {
    const { table: url } = await this.#urls(name)
    const request = { requirements: requirements(base.metadata, updates), updates }
    let { config } = base
    let response = await this.#session.send(url, request, { config })
    if (LOGIN_STATUSES.includes(response.status) && hasTableToken(config)) {
      config = (await this.#fetch(name))?.config
      response = await this.#session.send(url, request, { config })
    }

    if (response.status === CONFLICT) return undefined
    const found = parseResponse<TableResponse>(response, `commit to the table ${name}`)
    const metadata = checkMetadata(name, found.metadata)
    return { ...base, config, metadata, metadataLocation: found['metadata-location'] }
  }

  async #findFolder(namespaceUrl: string): Promise<string | undefined> {
    const { body } = await this.#send(namespaceUrl)
    const { properties } = parseJsonFields(body.toString()) as { properties?: Settings | null }
    return properties?.location ?? properties?.locationUri
  }

  async #fetch(name: string, delegation = this.#delegation): Promise<TableResponse | undefined> {
    const { table: url } = await this.#urls(name)
    const isGiven = Object.keys((await this.#configure()).properties).some(
      (property) => property.toLowerCase() === `header.${DELEGATION.toLowerCase()}`
    )
    const response = await this.#send(url, undefined, delegation && !isGiven ? { [DELEGATION]: delegation } : {})
    return response.status === 404 ? undefined : parseResponse(response, `load the table ${name}`)
  }

  /**
   * Polaris vends keys only on request, and refuses the request where it cannot. So it is asked when nothing else gives
   * access.
   */
  async #withAccess(name: string, table: TableResponse): Promise<TableResponse> {
    if (hasVendedKeys(table) || this.#delegation !== undefined) return table
    const { ownKeys } = await this.#configure()
    const canSign = await this.#canSign(table)
    if (this.#lacksOwnKeys && canSign) return table
    this.#lacksOwnKeys = await ownKeys.get().then(
      () => false,
      (error) => !(error instanceof RetriableError)
    )
    if (!this.#lacksOwnKeys || canSign) return table

    const vended = await this.#fetch(name, 'vended-credentials').catch((error) => {
      if (error instanceof RetriableError) throw error
    })
    if (vended === undefined || !hasVendedKeys(vended)) return table
    this.#delegation = 'vended-credentials'
    return vended
  }

  async #canSign({ config }: TableResponse): Promise<boolean> {
    const { properties } = await this.#configure()
    return isTrue(this.#given[REMOTE_SIGNING] ?? config?.[REMOTE_SIGNING] ?? properties[REMOTE_SIGNING])
  }

  async #openBucket(name: string, response: TableResponse): Promise<Files> {
    const { properties, ownKeys } = await this.#configure()
    const isSigned = this.#delegation === 'remote-signing' || (this.#lacksOwnKeys && (await this.#canSign(response)))
    const table = {
      properties,
      url: (await this.#urls(name)).table,
      session: this.#session,
      ownKeys: isSigned ? undefined : ownKeys,
      response,
      reload: async (): Promise<void> => {
        table.response = (await this.#fetch(name)) ?? table.response
      }
    }
    return openRestFiles(this.#world, table)
  }

  #send(url: string, body?: object, headers: Settings = {}): Promise<HttpResponse> {
    return retried(this.#world, () => this.#session.send(url, body, { headers }))
  }

  async #urls(name: string): Promise<{ namespaces: string; namespace: string; table: string }> {
    const { uri, prefix, 'namespace-separator': separator = '%1F' } = (await this.#configure()).properties
    const levels = name.split('.').map(encodeComponent)
    const namespaces = `${uri.replace(/\/+$/, '')}/v1/${prefix ? `${prefix}/` : ''}namespaces`
    const namespace = `${namespaces}/${levels.slice(0, -1).join(separator)}`
    return { namespaces, namespace, table: `${namespace}/tables/${levels.at(-1)}` }
  }

  async #configure(): Promise<Configuration> {
    if (this.#configuration !== undefined) return this.#configuration
    const { uri, warehouse } = this.#given
    const query = warehouse === undefined ? '' : `?warehouse=${encodeComponent(warehouse)}`
    const response = await this.#send(`${uri.replace(/\/+$/, '')}/v1/config${query}`)
    const { defaults, overrides, endpoints } = parseResponse<{
      defaults?: Settings
      overrides?: Settings
      endpoints?: string[] | null
    }>(response, 'return its configuration')

    const properties = { ...defaults, ...this.#given, ...overrides }
    this.#session.configure(properties)
    const ownKeys = awsCredentials(this.#world, properties, 's3.')
    this.#configuration ??= { properties, endpoints: endpoints?.length ? endpoints : undefined, ownKeys }
    return this.#configuration
  }
}
