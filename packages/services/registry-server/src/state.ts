// The state of a registry, which follows from the committed records of its topic. Only `replay` changes it,
// synchronously and without parsing a schema. It is the same whether or not the topic was compacted.

import { isObject, withoutNulls } from './json.ts'
import {
  type Config,
  type Content,
  computeGuid,
  isSameContent,
  type Key,
  type Level,
  type RegistryRecord,
  type Version
} from './records.ts'
import { DEFAULT_CONTEXT, joinSubject, qualify, splitSubject } from './subjects.ts'
import { type RegistryTraits, registryTraits } from './traits.ts'

export const GLOBAL_SCOPE = ':.__GLOBAL:'

type EffectiveConfig = Config & { readonly compatibilityLevel: Level }

/** Lists of versions by a key. Most keys have one version, which is kept without a list to save memory. */
class Index<K = string> {
  readonly #entries = new Map<K, Version | Version[]>()

  get(key: K): readonly Version[] {
    return this.#list(key)
  }

  keys(): K[] {
    return [...this.#entries.keys()]
  }

  /** Keeps the order of the version numbers. */
  add(key: K, version: Version): void {
    const list = this.#list(key)
    list.splice(list.findLastIndex((other) => other.version <= version.version) + 1, 0, version)
    this.#entries.set(key, list.length === 1 ? version : list)
  }

  remove(key: K, version: Version): void {
    const list = this.#list(key)
    if (list.includes(version)) list.splice(list.indexOf(version), 1)
    if (list.length === 0) this.#entries.delete(key)
  }

  #list(key: K): Version[] {
    const entry = this.#entries.get(key) ?? []
    return Array.isArray(entry) ? entry : [entry]
  }
}

/** Uses a number where possible, because it needs no heap allocation. */
const idKey = (context: string, id: number): string | number => (context === DEFAULT_CONTEXT ? id : `${id}${context}`)

export interface StateOptions {
  /** The compatibility level where no config sets one. Default BACKWARD. */
  readonly defaultLevel?: Level
  /**
   * Follows Confluent's registry where the default behaviour deliberately differs from it. If it is unset, the registry
   * warns of migrated subjects whose compatibility level depends on it.
   */
  readonly matchConfluent?: boolean
}

export class State {
  readonly traits: RegistryTraits
  readonly #bySubject = new Index()
  readonly #byId = new Index<string | number>()
  readonly #byGuid = new Index()
  readonly #referrers = new Index()
  readonly #maxIds = new Map<string, number>()
  readonly #configs = new Map<string, Config>()
  /** The scopes whose config another registry wrote. */
  readonly #foreignConfigs = new Set<string>()
  readonly #modes = new Map<string, string>()
  readonly #contexts = new Set<string>()
  readonly #defaultLevel: Level
  #lastSequenced: { readonly seq: number; readonly offset: number } | undefined

  constructor({ defaultLevel = 'BACKWARD', matchConfluent = false }: StateOptions = {}) {
    this.traits = registryTraits(matchConfluent)
    this.#defaultLevel = defaultLevel
  }

  /** Returns the reason if the record is skipped. */
  replay({ key, value }: RegistryRecord, offset: number, { isForeign = false } = {}): string | undefined {
    const subject = key.subject ?? ''
    if (typeof subject !== 'string' || (value !== null && !isObject(value))) return 'it is malformed'
    if (value !== null && this.#hasLostRace(key, offset)) return 'its writer lost a race'
    switch (key.keytype) {
      case 'SCHEMA':
        return this.#replaySchema(key, value as Version | null)
      case 'CONFIG':
        if (value === null) this.#configs.delete(subject)
        else this.#configs.set(subject, withoutNulls({ ...value, subject: undefined }) as Config)
        if (value !== null && isForeign) this.#foreignConfigs.add(subject)
        else this.#foreignConfigs.delete(subject)
        return undefined
      case 'MODE':
        if (value === null) this.#modes.delete(subject)
        else this.#modes.set(subject, String(value.mode))
        return undefined
      case 'CONTEXT':
        if (value === null) this.#contexts.delete(String(key.context))
        else this.#contexts.add(String(key.context))
        return undefined
      case 'DELETE_SUBJECT':
        // Redpanda's record has no version.
        for (const each of this.versions(subject)) {
          if (each.version <= (value === null ? 0 : Number(value.version ?? Infinity))) {
            this.#replace(each, { ...each, deleted: true })
          }
        }
        return undefined
      case 'CLEAR_SUBJECT':
        if (value !== null) {
          for (const each of this.inScope(subject)) {
            if (each.deleted) this.#replace(each, undefined)
          }
        }
        return undefined
      case 'NOOP':
        for (const [context, id] of Object.entries(value?.maxIds ?? {})) this.#raiseMaxId(context, id)
        return undefined
      default:
        return `its key type ${key.keytype} is unknown`
    }
  }

  /** Redpanda ignores a record that is not at the offset in its key. In a copy of its topic all offsets may differ. */
  #hasLostRace({ seq }: Key, offset: number): boolean {
    if (seq === undefined) return false
    const last = this.#lastSequenced
    if (seq !== offset && last !== undefined && (seq <= last.seq || (last.seq === last.offset && seq < offset)))
      return true
    this.#lastSequenced = { seq, offset }
    return false
  }

  #replaySchema(key: Key, value: Version | null): string | undefined {
    const old = this.version(key.subject ?? '', key.version ?? 0)
    if (value === null) return void this.#replace(old, undefined)
    const { subject, version, id, schema } = value
    if (typeof schema !== 'string' || typeof subject !== 'string' || !Number.isInteger(id)) return 'it is malformed'
    if (subject !== key.subject || version !== key.version) return 'its key and its value differ'
    const { context } = splitSubject(subject)
    this.#raiseMaxId(context, id)
    const [owner] = this.byId(context, id)
    if (owner !== undefined && owner !== old && owner.schema !== schema) return `the id ${id} belongs to another schema`
    return void this.#replace(old, value.deleted === undefined ? { ...value, deleted: false } : value)
  }

  #raiseMaxId(context: string, id: number): void {
    if (id > this.maxId(context)) this.#maxIds.set(context, id)
  }

  #replace(old: Version | undefined, next: Version | undefined): void {
    // A malformed value throws here, before anything has changed.
    const added = next === undefined ? [] : this.#indexKeys(next)
    if (old !== undefined) {
      for (const [index, key] of this.#indexKeys(old)) index.remove(key, old)
    }
    if (next !== undefined) {
      for (const [index, key] of added) index.add(key, next)
    }
  }

  #indexKeys(version: Version): [Index<string | number>, string | number][] {
    const { subject, id, references } = version
    return [
      [this.#bySubject, subject],
      [this.#byId, idKey(splitSubject(subject).context, id)],
      [this.#byGuid, computeGuid(version)],
      ...(references ?? []).map((reference): [Index, string] => [
        this.#referrers,
        `${reference.version} ${qualify(reference.subject, { parent: subject })}`
      ])
    ]
  }

  /** The value that a key has now. */
  currentValue({ keytype, subject, version = 0, tenant, context = '' }: Key): object | null {
    const config = this.ownConfig(subject ?? '')
    const mode = this.ownMode(subject ?? '')
    if (keytype === 'SCHEMA') return this.version(subject ?? '', version) ?? null
    if (keytype === 'CONFIG') return config === undefined ? null : { subject, ...config }
    if (keytype === 'MODE') return mode === undefined ? null : { subject, mode }
    if (keytype === 'CONTEXT') return this.#contexts.has(context) ? { tenant, context } : null
    return keytype === 'NOOP' ? { maxIds: Object.fromEntries(this.#maxIds) } : null
  }

  /** Includes subjects whose versions are all soft-deleted. */
  subjects(): string[] {
    return this.#bySubject.keys().sort()
  }

  contexts(): string[] {
    const used = this.#bySubject.keys().map((subject) => splitSubject(subject).context)
    return [...new Set([DEFAULT_CONTEXT, ...this.#contexts, ...used])].sort()
  }

  hasContextRecord(context: string): boolean {
    return this.#contexts.has(context)
  }

  /** In ascending order. */
  versions(subject: string, { deleted = false } = {}): readonly Version[] {
    return this.#bySubject.get(subject).filter((each) => deleted || !each.deleted)
  }

  /** Also a soft-deleted one. */
  version(subject: string, version: number): Version | undefined {
    const found = this.#bySubject.get(subject).findLast((each) => each.version <= version)
    return found?.version === version ? found : undefined
  }

  /** All versions of a subject, or of a context if the name is empty. */
  inScope(scope: string): readonly Version[] {
    const { context, name } = splitSubject(scope)
    const subjects = name === '' ? this.subjects().filter((each) => splitSubject(each).context === context) : [scope]
    return subjects.flatMap((subject) => this.#bySubject.get(subject))
  }

  byId(context: string, id: number): readonly Version[] {
    return this.#byId.get(idKey(context, id))
  }

  byGuid(guid: string): readonly Version[] {
    return this.#byGuid.get(guid)
  }

  byContent(context: string, content: Content): readonly Version[] {
    return this.byGuid(computeGuid(content)).filter(
      (each) => splitSubject(each.subject).context === context && isSameContent(each, content)
    )
  }

  referrers({ subject, version }: Version): readonly Version[] {
    return this.#referrers.get(`${version} ${subject}`)
  }

  maxId(context: string): number {
    return this.#maxIds.get(context) ?? 0
  }

  ownConfig(scope: string): Config | undefined {
    return this.#configs.get(scope)
  }

  ownMode(scope: string): string | undefined {
    return this.#modes.get(scope)
  }

  /** Each field comes from the nearest scope that sets it. In Confluent's registry, the nearest config is the whole. */
  config(subject: string): EffectiveConfig {
    const configs = widerScopes(subject).flatMap((scope) => this.#configs.get(scope) ?? [])
    return this.withLevel(
      Object.assign({}, ...(this.traits.usesNearestScope ? configs.slice(0, 1) : configs.reverse()))
    )
  }

  withLevel(config: Config | undefined): EffectiveConfig {
    return { compatibilityLevel: this.#defaultLevel, ...config }
  }

  /**
   * The scopes whose level differs from the one that Confluent's registry enforced, with their level here. A config that
   * this registry wrote, in the scope or in the one that it inherits from, is the user's choice under these rules.
   */
  changedLevels(): Map<string, Level> {
    const changed = new Map<string, Level>()
    for (const scope of this.#foreignConfigs) {
      const source = widerScopes(scope).find((each) => this.#configs.get(each)?.compatibilityLevel !== undefined)
      if (source === undefined || source === scope || !this.#foreignConfigs.has(source)) continue
      const { compatibilityLevel } = this.config(scope)
      // An alias has the level of its target.
      if (compatibilityLevel !== this.#defaultLevel && !this.ownConfig(scope)?.alias)
        changed.set(scope, compatibilityLevel)
    }
    return changed
  }

  /** The nearest mode applies. READONLY_OVERRIDE also overrides nearer ones, except in Confluent's registry. */
  mode(subject: string): string {
    const modes = widerScopes(subject).flatMap((scope) => this.#modes.get(scope) ?? [])
    const isOverridden = !this.traits.usesNearestScope && [...modes, this.#modes.get('')].includes('READONLY_OVERRIDE')
    return isOverridden ? 'READONLY_OVERRIDE' : (modes[0] ?? 'READWRITE')
  }
}

/** The empty scope is the default context, and no other context inherits from it. */
const widerScopes = (subject: string): string[] => [
  subject,
  joinSubject(splitSubject(subject).context, ''),
  GLOBAL_SCOPE
]
