// Plans the schemas. After a restore, every schema id in a restored record means what it meant in the backup.
//
// Records are never rewritten, and nothing in the cluster's registry is replaced. So a saved schema is already there,
// is added with its id, or conflicts.
import { SCHEMAS_TOPIC } from '@odradek/base'
import {
  isSameContent,
  type Key,
  NOOP_KEY,
  qualify,
  type RegistryRecord,
  State,
  schemaKey,
  splitSubject,
  type Version
} from '@odradek/registry-server/log'
import type { Context } from './context.ts'

/** The committed contents of a registry's topic. */
export interface Registry {
  readonly state: State
  /** The keys of its compatibility settings, modes and contexts. */
  readonly settingKeys: readonly Key[]
  /** The offset after its last committed change of a schema. */
  readonly endOffset: number
}

export interface SchemaUse {
  readonly topic: string
  readonly version: Version
  readonly registry: Registry
}

export interface SchemaScan {
  /** The cluster's registry, or the saved one if _schemas is restored as a topic. Undefined if it is unreadable. */
  readonly current: Registry | undefined
  readonly merged: Registry | undefined
  /** The schemas that restored records use, except those that `current` is known to have. */
  readonly uses: readonly SchemaUse[]
}

export const listVersions = (state: State): Version[] =>
  state.subjects().flatMap((subject) => state.versions(subject, { deleted: true }))

const findOwner = (state: State, { subject, id }: Version) => state.byId(splitSubject(subject).context, id).at(0)

/** The direct and indirect references of a schema with their import names, dependencies first. */
export function listReferences(state: State, root: Version): Map<Version, string> {
  const found = new Map<Version, string>()
  const seen = new Set([root])
  const visit = ({ references, subject: parent }: Version): void => {
    for (const { name, subject, version } of references ?? []) {
      const target = state.version(qualify(subject, { parent }), version)
      if (target === undefined || seen.has(target)) continue
      seen.add(target)
      visit(target)
      found.set(target, name)
    }
  }
  visit(root)
  return found
}

/** The versions to add so that the schema's id has its saved meaning. Undefined if that is impossible. */
export function findMissingVersions(
  root: Version,
  { saved, current }: { saved: State; current: State }
): Version[] | undefined {
  const lacking: Version[] = []
  for (const version of [...listReferences(saved, root).keys(), root]) {
    // A record finds its schema by id, and a schema finds its references by subject and version.
    const owner = findOwner(current, version)
    const found = version === root ? owner : current.version(version.subject, version.version)
    if (!isSameContent(found ?? owner ?? version, version)) return undefined
    if (found === undefined) lacking.push(version)
  }
  return lacking
}

/** The records to append to _schemas. */
export function planSchemas({ options, findings }: Context, { current, merged, uses }: SchemaScan): RegistryRecord[] {
  if (current === undefined || options.skippedTopics?.includes(SCHEMAS_TOPIC)) {
    const cause = current === undefined ? 'unreadable' : 'skipped'
    for (const { topic: subject } of uses) findings.push({ code: 'SCHEMAS_NOT_RESTORED', subject, cause })
    if (merged) findings.push({ code: 'SCHEMAS_NOT_RESTORED', subject: 'the backup', cause })
    return []
  }

  // An empty registry gets all saved schemas, so that applications cannot take ids that a later restore needs.
  const whole = merged ?? (current.endOffset === 0 ? uses.at(0)?.registry : undefined)
  const merge = new Merge(current.state, options.newName !== undefined)
  for (const version of whole === undefined ? [] : listVersions(whole.state)) {
    const isAdded = whole !== undefined && merge.add(version, whole.state)
    if (!isAdded) findings.push({ code: 'SCHEMAS_NOT_RESTORED', subject: version.subject, cause: 'taken' })
  }
  for (const { topic, version, registry } of uses) {
    if (merge.add(version, registry.state)) continue
    const { id, subject } = version
    findings.push({ code: 'SCHEMA_CONFLICT', topic, id, subject, isOnlyTopic: options.topics?.length === 1 })
  }

  const settings = (whole?.settingKeys ?? [])
    .map((key) => ({ key, value: whole?.state.currentValue(key) ?? null }))
    .filter(({ key, value }) => value !== null && current.state.currentValue(key) === null)
  if (merge.records.length === 0) return settings

  // Reserve all saved ids, including those of deleted schemas.
  findings.push({ code: 'SCHEMAS_ADDED', count: merge.records.length })
  const ids = new State()
  for (const { state } of new Set([current, whole ?? current, ...uses.map(({ registry }) => registry)])) {
    ids.replay({ key: NOOP_KEY, value: state.currentValue(NOOP_KEY) }, 0)
  }
  return [{ key: NOOP_KEY, value: ids.currentValue(NOOP_KEY) }, ...merge.records, ...settings]
}

class Merge {
  readonly records: RegistryRecord[] = []
  readonly #state = new State()
  readonly #frozenSubjects: ReadonlySet<string>

  /** A copy must not change the latest version of a subject that is in use. */
  constructor(current: State, isCopy: boolean) {
    for (const value of listVersions(current)) this.#state.replay({ key: schemaKey(value), value }, 0)
    this.#frozenSubjects = new Set(isCopy ? current.subjects() : [])
  }

  /** False if the schema conflicts with the registry. */
  add(root: Version, saved: State): boolean {
    const lacking = findMissingVersions(root, { saved, current: this.#state })
    if (lacking === undefined) return false

    // Several subjects can share an id.
    if (!lacking.includes(root) && !this.#state.version(root.subject, root.version)) lacking.push(root)
    for (const version of lacking) {
      // A soft-deleted version can be read by its id, but producers and compatibility checks ignore it.
      const { subject } = version
      const isTaken = this.#state.version(subject, version.version) !== undefined
      const last = [this.#state, saved].map((state) => state.versions(subject, { deleted: true }).at(-1)?.version ?? 0)
      const deleted = version.deleted || isTaken || this.#frozenSubjects.has(subject)
      const value = { ...version, version: isTaken ? Math.max(...last) + 1 : version.version, deleted }

      const record = { key: schemaKey(value), value }
      this.#state.replay(record, 0)
      this.records.push(record)
    }
    return true
  }
}
