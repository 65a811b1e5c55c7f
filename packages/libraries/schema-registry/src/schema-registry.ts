// The REST interface of Confluent's schema registry and compatible ones. Immutable data (a schema by id, a version of a
// subject that is referenced) is cached, up to `cacheSize` entries, and simultaneous callers share one request.

import { Lru } from '@odradek/base'
import { rejectUnknownNames, unlessAborted } from '@odradek/world'
import { listChangedMeanings } from './avro/changed-meanings.ts'
import { configInvalid, isAbsence, RegistryError, schemaInvalid } from './errors.ts'
import { type ConnectionOptions, RegistryConnection } from './registry-connection.ts'
import type {
  RegisteredSchema,
  RequestOptions,
  ResolvedSchema,
  RuleSet,
  Schema,
  SchemaReference,
  SchemaType
} from './types.ts'

const optionNames: readonly (keyof SchemaRegistryOptions)[] = [
  'url',
  'auth',
  'headers',
  'requestTimeoutMs',
  'timeoutMs',
  'retries',
  'retryBackoffMs',
  'tls',
  'proxy',
  'fetch',
  'world',
  'cacheSize'
]

export interface SchemaRegistryOptions extends ConnectionOptions {
  /** The number of cached schemas. Default 1 000. */
  readonly cacheSize?: number
}

export interface SchemaToRegister {
  /** Default: AVRO. */
  readonly schemaType?: SchemaType
  readonly schema: string
  readonly references?: readonly SchemaReference[]
}

export interface RegisterOptions extends RequestOptions {
  /** The registry ignores the formatting when it compares schemas. */
  readonly normalize?: boolean
}

export interface Compatibility {
  readonly isCompatible: boolean
  /** The registry's reasons for an incompatibility. */
  readonly messages: readonly string[]
}

export interface SubjectOptions extends RequestOptions {
  /** The subject of the schema. Ids and references belong to its context, as in `:.staging:orders-value`. */
  readonly subject?: string | undefined
}

const importsMax = 1_000

export class SchemaRegistry {
  readonly #connection: RegistryConnection
  readonly #schemas: Lru<string, Promise<Schema>>

  constructor(options: SchemaRegistryOptions) {
    rejectUnknownNames('SchemaRegistry', options, optionNames)
    const { cacheSize = 1_000 } = options
    if (!Number.isSafeInteger(cacheSize) || cacheSize < 1)
      throw configInvalid('cacheSize must be a whole number from 1')
    this.#connection = new RegistryConnection(options)
    this.#schemas = new Lru(cacheSize)
  }

  /** The id of the schema, or of the existing one when it is registered already. */
  async register(subject: string, schema: SchemaToRegister, options: RegisterOptions = {}): Promise<number> {
    return (await this.registerWithRules(subject, schema, options)).id
  }

  /** Like `register`, and also returns the rules that the version inherits from the subject or its configuration. */
  async registerWithRules(
    subject: string,
    schema: SchemaToRegister,
    options: RegisterOptions = {}
  ): Promise<Pick<RegisteredSchema, 'id' | 'ruleSet'>> {
    const path = `/subjects/${encodeURIComponent(subject)}/versions${query({ normalize: options.normalize })}`
    const response = await this.#connection.request('POST', path, requestBody(schema), options)
    return { id: parseId(response), ruleSet: (response as Schema).ruleSet }
  }

  /** The default and override rule sets, which the registry adds to each schema that is registered under the subject. */
  async configuredRuleSets(subject: string, options?: RequestOptions): Promise<RuleSet[]> {
    const config = await this.#getUnlessAbsent(`/config/${encodeURIComponent(subject)}?defaultToGlobal=true`, options)
    const { defaultRuleSet, overrideRuleSet } = (config ?? {}) as Record<string, RuleSet | undefined>
    return [defaultRuleSet, overrideRuleSet].filter((each) => each != null)
  }

  /** A string id is a GUID. Each context has separate ids, so the registry first looks in the subject's context. */
  async getById(id: number | string, options: SubjectOptions = {}): Promise<Schema> {
    if (typeof id === 'string') {
      const path = `/schemas/guids/${encodeURIComponent(id)}`
      return await this.#kept(
        `guid ${id}`,
        async () => parseSchema(await this.#connection.request('GET', path)),
        options
      )
    }
    const { subject } = options
    const context = contextPrefix(subject)
    const load = (key: string, search: string) =>
      this.#kept(
        `id ${id} ${key}`,
        async () => parseSchema(await this.#connection.request('GET', `/schemas/ids/${id}${search}`)),
        options
      )
    const bySubject = `?subject=${encodeURIComponent(subject ?? '')}`
    if (context !== '') return await load(context, bySubject)
    if (!subject) return await load('', '')
    return await load(subject, bySubject).catch((error) => {
      // A copied topic has ids that are not registered under its subject, which some registries reject.
      if (!(error instanceof RegistryError) || error.retriable) throw error
      return load('', '')
    })
  }

  /** The subjects that have the id, also in soft-deleted versions. */
  async subjectsById(id: number, options: SubjectOptions = {}): Promise<string[]> {
    const path = `/schemas/ids/${id}/subjects?deleted=true&subject=${encodeURIComponent(options.subject ?? '')}`
    return parseList((await this.#getUnlessAbsent(path, options)) ?? [], (each) => typeof each === 'string')
  }

  /** The ids of a GUID by their contexts, such as `.` and `.staging`. */
  async idsByGuid(guid: string, options?: RequestOptions): Promise<Map<string, number>> {
    const found = await this.#getUnlessAbsent(`/schemas/guids/${encodeURIComponent(guid)}/ids`, options)
    const entries = parseList(found ?? [], (each): each is { context: unknown } => each instanceof Object)
    return new Map(entries.map((each) => [String(each.context), parseId(each)]))
  }

  /** Returns the target subject, if this subject is an alias. */
  async alias(subject: string, options?: RequestOptions): Promise<string | undefined> {
    const config = await this.#getUnlessAbsent(`/config/${encodeURIComponent(subject)}`, options)
    const { alias } = (config ?? {}) as { alias?: unknown }
    return typeof alias === 'string' && alias !== '' ? alias : undefined
  }

  /** The subject's compatibility level, such as BACKWARD. With `defaultToGlobal: false`, only a subject-level value. */
  async compatibilityLevel(
    subject: string,
    options?: RequestOptions & { readonly defaultToGlobal?: boolean }
  ): Promise<string | undefined> {
    const path = `/config/${encodeURIComponent(subject)}${query({ defaultToGlobal: options?.defaultToGlobal ?? true })}`
    const config = await this.#getUnlessAbsent(path, options)
    return (config as { compatibilityLevel?: string } | undefined)?.compatibilityLevel
  }

  /** The level, such as FULL, applies to the versions that are registered from now on. */
  async setCompatibilityLevel(subject: string, options: RequestOptions & { readonly level: string }): Promise<void> {
    await this.#connection.request(
      'PUT',
      `/config/${encodeURIComponent(subject)}`,
      { compatibility: options.level },
      options
    )
  }

  /** Deletes the subject's own configuration, so that it inherits the registry's compatibility level. */
  async deleteConfig(subject: string, options?: RequestOptions): Promise<void> {
    await this.#connection.request('DELETE', `/config/${encodeURIComponent(subject)}`, undefined, options)
  }

  /** The id of the Kafka cluster that stores the schemas; undefined for a registry that does not report it. */
  async clusterId(options?: RequestOptions): Promise<string | undefined> {
    const found = await this.#connection.request('GET', '/v1/metadata/id', undefined, options).catch((error) => {
      if (!(error instanceof RegistryError && error.status === 404)) throw error
    })
    return (found as { scope?: { clusters?: Record<string, string> } } | undefined)?.scope?.clusters?.['kafka-cluster']
  }

  /** The latest version of each subject, in all contexts. */
  async latestVersions(options?: RequestOptions): Promise<RegisteredSchema[]> {
    const found = await this.#connection.request(
      'GET',
      '/schemas?latestOnly=true&subjectPrefix=:*:',
      undefined,
      options
    )
    return parseList(found, (each) => each instanceof Object).map(parseRegistered)
  }

  #getUnlessAbsent(path: string, options?: RequestOptions): Promise<unknown> {
    return this.#connection.request('GET', path, undefined, options).catch(ignoreAbsence)
  }

  /** Finds the version of the subject with this schema. REGISTRY_REFUSED with errorCode 40403 when there is none. */
  async lookup(
    subject: string,
    schema: SchemaToRegister,
    options: RegisterOptions & { readonly deleted?: boolean } = {}
  ): Promise<RegisteredSchema> {
    const path = `/subjects/${encodeURIComponent(subject)}${query({ normalize: options.normalize, deleted: options.deleted })}`
    return parseRegistered(await this.#connection.request('POST', path, requestBody(schema), options))
  }

  getLatest(subject: string, options?: RequestOptions): Promise<RegisteredSchema> {
    return this.getVersion(subject, 'latest', options)
  }

  async getVersion(
    subject: string,
    version: number | 'latest',
    options?: RequestOptions & { readonly deleted?: boolean }
  ): Promise<RegisteredSchema> {
    const path = `/subjects/${encodeURIComponent(subject)}/versions/${version}${query({ deleted: options?.deleted })}`
    const { id, ...found } = parseRegistered(await this.#connection.request('GET', path, undefined, options))
    for (const scope of [contextPrefix(found.subject), subject])
      this.#schemas.set(`id ${id} ${scope}`, Promise.resolve(parseSchema(found)))
    return { id, ...found }
  }

  /** In ascending order. `deleted` includes soft-deleted versions. */
  async versions(subject: string, options?: RequestOptions & { readonly deleted?: boolean }): Promise<number[]> {
    const path = `/subjects/${encodeURIComponent(subject)}/versions${query({ deleted: options?.deleted })}`
    return parseList(await this.#connection.request('GET', path, undefined, options), isVersion).sort((a, b) => a - b)
  }

  async subjects(options: RequestOptions & { readonly deleted?: boolean } = {}): Promise<string[]> {
    const response = await this.#connection.request(
      'GET',
      `/subjects${query({ deleted: options.deleted })}`,
      undefined,
      options
    )
    return parseList(response, (each): each is string => typeof each === 'string')
  }

  /**
   * Returns whether the schema is compatible as the next version, by the rules of the subject. `all` checks as a
   * registration does.
   */
  async checkCompatibility(
    subject: string,
    schema: SchemaToRegister,
    options: RegisterOptions & { readonly version?: number | 'latest' | 'all' } = {}
  ): Promise<Compatibility> {
    const { version = 'latest', normalize } = options
    const path = `/compatibility/subjects/${encodeURIComponent(subject)}/versions${version === 'all' ? '' : `/${version}`}${query({ verbose: true, normalize })}`
    const response = (await this.#connection.request('POST', path, requestBody(schema), options)) as Record<
      string,
      unknown
    > | null
    const messages = Array.isArray(response?.messages) ? response.messages.map(String) : []
    return { isCompatible: response?.is_compatible === true, messages }
  }

  /**
   * Describes each Avro decimal or time of the latest version whose bytes mean something else in this schema, which
   * registries do not check. Empty if the subject already has the schema, or if its compatibility level is NONE.
   */
  async listChangedMeanings(subject: string, next: SchemaToRegister, options: RegisterOptions = {}): Promise<string[]> {
    const { schemaType = 'AVRO', schema, references = [] } = next
    const latest = schemaType === 'AVRO' ? await this.getLatest(subject, options).catch(ignoreAbsence) : undefined
    if (latest?.schemaType !== 'AVRO') return []

    const resolve = (each: Schema) => this.resolve(each, { subject, signal: options.signal })
    const old = await resolve(latest)
    const resolved = await resolve({ schemaType, schema, references }).catch(ignoreAbsence)
    let changes: string[] = []
    try {
      if (resolved !== undefined) changes = listChangedMeanings(old, resolved)
    } catch {
      // The registry reports an invalid schema or a missing reference, with a better message.
    }

    if (changes.length === 0 || (await this.compatibilityLevel(subject, options)) === 'NONE') return []
    return (await this.lookup(subject, next, options).catch(ignoreAbsence)) === undefined ? changes : []
  }

  /**
   * Returns the deleted versions. `permanent` removes versions that were deleted before; otherwise they can still be
   * read by id.
   */
  async deleteSubject(
    subject: string,
    options: RequestOptions & { readonly permanent?: boolean } = {}
  ): Promise<number[]> {
    const path = `/subjects/${encodeURIComponent(subject)}${query({ permanent: options.permanent })}`
    return parseList(await this.#connection.request('DELETE', path, undefined, options), isVersion)
  }

  async deleteVersion(
    subject: string,
    version: number | 'latest',
    options: RequestOptions & { readonly permanent?: boolean } = {}
  ): Promise<void> {
    const path = `/subjects/${encodeURIComponent(subject)}/versions/${version}${query({ permanent: options.permanent })}`
    await this.#connection.request('DELETE', path, undefined, options)
  }

  /** The schema with all its references. */
  async resolve(
    { schemaType, schema, references, subject: owner }: Schema,
    options: SubjectOptions = {}
  ): Promise<ResolvedSchema> {
    const imports = new Map<string, string>()
    const seen = new Set<string>()
    const visit = async (each: readonly SchemaReference[], context: string): Promise<void> => {
      for (const { name, subject: given, version } of each) {
        const subject = contextPrefix(given) === '' ? context + given : given
        if (seen.has(name)) continue
        seen.add(name)
        if (seen.size > importsMax) throw schemaInvalid(`A schema refers to more than ${importsMax} others`)
        const found = await this.#kept(
          `version ${version} ${subject}`,
          () => this.#getReference(subject, version),
          options
        )
        await visit(found.references, contextPrefix(subject))
        imports.set(name, found.schema)
      }
    }
    await visit(references, contextPrefix(owner ?? options.subject))
    return { schemaType, schema, imports: [...imports].map(([name, text]) => ({ name, schema: text })) }
  }

  /** Old records need a reference also after its soft deletion. */
  #getReference(subject: string, version: number): Promise<Schema> {
    return this.getVersion(subject, version).catch((error) => {
      if (!(error instanceof RegistryError && isAbsence(error.errorCode))) throw error
      return this.getVersion(subject, version, { deleted: true })
    })
  }

  /** Callers share one cached request. Each signal aborts only that caller's wait, and the request continues. */
  #kept(key: string, load: () => Promise<Schema>, { signal }: RequestOptions = {}): Promise<Schema> {
    let found = this.#schemas.get(key)
    if (found === undefined) {
      found = load()
      this.#schemas.set(key, found)
      found.catch(() => this.#schemas.delete(key))
    }
    return unlessAborted(found, signal)
  }
}

function ignoreAbsence(error: unknown): undefined {
  if (!(error instanceof RegistryError && isAbsence(error.errorCode))) throw error
}

/** `:.staging:`, or nothing for a subject of the default context. */
function contextPrefix(subject = ''): string {
  return /^:\.[^:]+:/.exec(subject)?.[0] ?? ''
}

const isVersion = (each: unknown): each is number => Number.isSafeInteger(each)

function query(parameters: Readonly<Record<string, boolean | undefined>>): string {
  const given = Object.entries(parameters).flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${value}`]))
  return given.length === 0 ? '' : `?${given.join('&')}`
}

/** Older registries, without Protobuf and references, only know `schema`. */
function requestBody({ schemaType = 'AVRO', schema, references = [] }: SchemaToRegister): object {
  return {
    schema,
    ...(schemaType === 'AVRO' ? {} : { schemaType }),
    ...(references.length === 0 ? {} : { references })
  }
}

const schemaTypes: readonly unknown[] = ['AVRO', 'PROTOBUF', 'JSON'] satisfies SchemaType[]

function parseSchema(response: unknown): Schema {
  const { schema, schemaType = 'AVRO', references, subject, ruleSet } = (response ?? {}) as Record<string, unknown>
  if (typeof schema !== 'string') throw schemaInvalid('The response of the schema registry has no schema')
  if (!schemaTypes.includes(schemaType))
    throw schemaInvalid(
      `The schema registry has a schema of type ${String(schemaType)}: only ${schemaTypes.join(', ')} are known`
    )
  const isReference = (each: unknown): each is SchemaReference => {
    const { name, subject, version } = (each ?? {}) as Record<string, unknown>
    return typeof name === 'string' && typeof subject === 'string' && Number.isSafeInteger(version)
  }
  return {
    schema,
    schemaType: schemaType as SchemaType,
    references: parseList(references ?? [], isReference),
    ...(typeof subject === 'string' && contextPrefix(subject) !== '' && { subject }),
    ...(ruleSet != null && { ruleSet })
  }
}

function parseRegistered(response: unknown): RegisteredSchema {
  const { subject, version } = (response ?? {}) as { subject?: unknown; version?: unknown }
  if (typeof subject !== 'string' || !Number.isSafeInteger(version))
    throw schemaInvalid('The response of the schema registry is not a version of a subject')
  return { ...parseSchema(response), id: parseId(response), subject, version: version as number }
}

function parseId(response: unknown): number {
  const { id } = (response ?? {}) as { id?: unknown }
  if (!Number.isInteger(id) || (id as number) < 0 || (id as number) > 0x7fff_ffff)
    throw schemaInvalid('The response of the schema registry has no id')
  return id as number
}

function parseList<T>(response: unknown, isEach: (each: unknown) => each is T): T[] {
  if (!Array.isArray(response) || !response.every(isEach))
    throw schemaInvalid('The response of the schema registry is not the expected list')
  return response as T[]
}
