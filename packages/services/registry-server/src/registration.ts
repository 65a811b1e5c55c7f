// Decides registrations, lookups and compatibility checks. The functions only read the state, and return the records to
// write.
import { assert } from '@odradek/base'
import { INT_MAX, type SchemaRequest } from './bodies.ts'
import { compareTexts, isSameJson, sortKeys } from './json.ts'
import { findMatch, type Search, VERSION_PROPERTY } from './matching.ts'
import {
  type Content,
  contextKey,
  isSameContent,
  type Metadata,
  pickContent,
  type RegistryRecord,
  RULE_LISTS,
  type RuleSet,
  schemaKey,
  type Version
} from './records.ts'
import { Code, Refusal, refuse } from './refusal.ts'
import type { Located, Schemas } from './schemas.ts'
import type { State } from './state.ts'
import type { Decision } from './store.ts'
import { checkSubject, DEFAULT_CONTEXT, qualify, splitSubject } from './subjects.ts'

export interface Candidate {
  readonly state: State
  readonly schemas: Schemas
  readonly subject: string
  readonly request: SchemaRequest
  readonly normalize: boolean
  /** The client counts Protobuf's messages without the entries of maps, as Java does when it asks to normalize. */
  readonly foldsMaps?: boolean
}

export function requireWritable(state: State, subject: string): void {
  if (state.mode(subject).startsWith('READONLY'))
    refuse(Code.OPERATION_NOT_PERMITTED, `Subject ${subject} is in read-only mode`)
}

export function register(candidate: Candidate): Decision<Version> {
  const { state, subject, request } = candidate
  checkSubject(subject)
  const isImport = state.mode(subject) === 'IMPORT'
  const given = prepare(candidate)
  const live = state.versions(subject)
  let content = isImport ? given : inherit(state, given)
  const known = findKnown(candidate, { given, inherited: content })
  // Serializers register their schema at every startup, even while the registry is read-only.
  if (known !== undefined) return { records: [], response: known }
  requireWritable(state, subject)
  if (isImport !== (request.id !== undefined) || state.mode(subject) === 'FORWARD')
    refuse(Code.OPERATION_NOT_PERMITTED, `Subject ${subject} is not in ${request.id ? 'import' : 'read-write'} mode`)
  const all = state.versions(subject, { deleted: true })
  const next = (all.at(-1)?.version ?? 0) + 1
  const version = request.version === undefined || request.version === -1 ? next : request.version
  if (isImport) content = imported(candidate, content)
  else {
    if (version !== next) refuse(Code.INVALID_SCHEMA, 'Version is not one more than previous version')
    if (request.version !== undefined || content.metadata?.properties?.[VERSION_PROPERTY] !== undefined)
      content = {
        ...content,
        metadata: mergeMetadata([content.metadata, { properties: { [VERSION_PROPERTY]: `${next}` } }])
      }
    const reasons = check(candidate, content, live)
    if (reasons.length > 0)
      refuse(
        Code.INCOMPATIBLE_SCHEMA,
        `Schema being registered is incompatible with an earlier schema for subject "${subject}", details: [${reasons.join(', ')}]`
      )
  }
  const { context } = splitSubject(subject)
  const id = request.id ?? state.byContent(context, content)[0]?.id ?? state.maxId(context) + 1
  if (id > INT_MAX || version > INT_MAX) refuse(Code.OPERATION_NOT_PERMITTED, 'The ids or versions are exhausted')
  if ((state.version(subject, version)?.id ?? id) !== id)
    refuse(Code.OPERATION_NOT_PERMITTED, `Version ${version} of ${subject} belongs to another schema`)
  const added: Version = { subject, version, id, ...pickContent(content), deleted: false }
  // The replay would skip such a record, after the client got its id.
  const [owner = added] = state.byId(context, id)
  assert(owner.schema === added.schema, `the id ${id} stands for one schema`)
  const records: RegistryRecord[] = [{ key: schemaKey(added), value: added }]
  if (context !== DEFAULT_CONTEXT && !state.hasContextRecord(context))
    records.unshift({ key: contextKey(context), value: { tenant: 'default', context } })
  // Confluent's registry keeps one version for an id in a subject.
  for (const old of all) {
    if (old.deleted && old.id === id && old.version < version && state.referrers(old).length === 0) {
      records.unshift({ key: schemaKey(old), value: null })
    }
  }
  return { records, response: added }
}

/**
 * Finds the version that a registration repeats. A schema from before the latest version's metadata or rules must not
 * become the latest again by inheriting them, so it is also matched as it was given.
 */
function findKnown(
  candidate: Candidate,
  { given, inherited }: Record<'given' | 'inherited', Located>
): Version | undefined {
  const { state, subject, request } = candidate
  const live = state.versions(subject)
  const wanted = (request.version === -1 ? live.slice(-1) : live).filter((each) => isWanted(request, each))
  const asGiven = addsMetadataOrRules(state, subject) ? [] : [given]
  if (!state.traits.prefersGivenSchema || state.mode(subject) === 'IMPORT')
    return findFirst(candidate, [inherited, ...asGiven], wanted)
  // Confluent's registry prefers the schema as it was given, and takes a version number as a request for a new version.
  const own = request.schema.trim() === '' ? [] : asGiven
  const forms = request.version === undefined ? [...own, inherited] : request.version === -1 ? own : []
  return findFirst(candidate, forms, wanted)
}

function findFirst(candidate: Candidate, forms: readonly Located[], versions: readonly Version[]): Version | undefined {
  for (const form of forms) {
    // Confluent's registry distinguishes empty metadata from none.
    const alike = versions.filter(
      (each) => !candidate.state.traits.distinguishesEmptyMetadata || hasEmptyMetadata(each) === hasEmptyMetadata(form)
    )
    const found = findMatch(candidate, form, alike)
    if (found !== undefined) return found
  }
  return undefined
}

const hasEmptyMetadata = ({ metadata }: Content): boolean => metadata != null && Object.keys(metadata).length === 0

const isWanted = ({ id, version = -1 }: SchemaRequest, stored: Version): boolean =>
  (id ?? stored.id) === stored.id && (version === -1 || version === stored.version)

/** An import keeps its exact source, from which the GUID is derived. An existing id keeps its stored source. */
function imported({ state, schemas, subject, request, normalize }: Candidate, content: Located): Located {
  const [owner] = state.byId(splitSubject(subject).context, request.id ?? 0)
  if (owner === undefined) return normalize || !request.schema.trim() ? content : { ...content, schema: request.schema }
  const [stored, given] = [owner, content].map((each) => ({
    ...each,
    schema: schemas.identity(state, each, { normalize })
  }))
  if (!isSameContent(stored, given))
    refuse(Code.OPERATION_NOT_PERMITTED, `Overwrite new schema with id ${request.id} is not permitted.`)
  return { ...content, schema: owner.schema }
}

export function lookUp(candidate: Candidate, { deleted }: { deleted: boolean }): Version | undefined {
  const { state, subject } = candidate
  const versions = state.versions(subject, { deleted })
  const find = (search: Search) => {
    const content = prepare(search)
    return findFirst(search, [content, inherit(state, content)], versions)
  }
  // The other normal form serves every record whose type is not nested after a map.
  return (
    find(candidate) ?? find({ ...candidate, foldsMaps: !candidate.foldsMaps }) ?? find({ ...candidate, isLoose: true })
  )
}

/** Returns the reasons why the schema is incompatible with the `previous` versions. */
export function testCompatibility(candidate: Candidate, previous: readonly Version[]): string[] {
  return check(candidate, inherit(candidate.state, prepare(candidate)), previous)
}

function check(
  { state, schemas, subject, request }: Candidate,
  content: Located,
  previous: readonly Version[]
): string[] {
  const { compatibilityLevel, compatibilityGroup: property, validateNewSchemas } = state.config(subject)
  const isLenient = validateNewSchemas === false
  if (request.schema.trim() !== '') schemas.ask(state, content, { kind: 'validate', isLenient })
  for (const reference of content.references ?? []) {
    if (state.version(qualify(reference.subject, { parent: subject }), reference.version)?.deleted) {
      refuse(Code.INVALID_SCHEMA, `Version ${reference.version} of ${reference.subject} is deleted`)
    }
  }
  const group = ({ metadata }: Content) => (property === undefined ? undefined : metadata?.properties?.[property])
  const peers = previous.filter((each) => group(each) === group(content))
  return schemas.incompatibilities(state, content, compatibilityLevel, peers)
}

/**
 * Returns the request's schema as it would be stored. A request with an empty schema only changes metadata or rules,
 * and uses the latest schema.
 */
function prepare({ state, schemas, subject, request, normalize: isAsked, foldsMaps }: Candidate): Located {
  if (request.schema.trim() === '') {
    const latest = state.versions(subject).at(-1) ?? refuse(Code.INVALID_SCHEMA, 'Empty schema')
    return { ...pickContent({ ...latest, metadata: request.metadata, ruleSet: request.ruleSet }), subject }
  }
  const normalize = isAsked || state.config(subject).normalize === true
  const references = request.references?.map((reference) => {
    if (reference.version !== -1) return reference
    const latest = state.versions(qualify(reference.subject, { parent: subject })).at(-1)
    return { ...reference, version: latest?.version ?? -1 }
  })
  if (normalize) references?.sort((a, b) => compareTexts(a.name, b.name))
  const content = { ...pickContent({ ...request, references }), subject }
  try {
    const schema = schemas.ask(state, content, { kind: 'canonical', normalize, foldsMaps })
    return { ...content, schema }
  } catch (error) {
    // Another registry may have stored a schema that this one cannot parse.
    const isStored = (each: Version) =>
      each.schema === content.schema && isSameJson(each.references ?? [], references ?? [])
    if (error instanceof Refusal && state.versions(subject, { deleted: true }).some(isStored)) return content
    throw error
  }
}

/**
 * Omitted metadata and rules are inherited from the latest version. They override the config's defaults, and the
 * config's overrides take precedence over them.
 */
function inherit(state: State, content: Located): Located {
  const config = state.config(content.subject)
  const latest = state.versions(content.subject).at(-1)
  return {
    ...content,
    metadata: mergeMetadata([config.defaultMetadata, content.metadata ?? latest?.metadata, config.overrideMetadata]),
    ruleSet: mergeRuleSets([config.defaultRuleSet, content.ruleSet ?? latest?.ruleSet, config.overrideRuleSet])
  }
}

/** True if the config adds to each schema, which is then a new one unless it has those additions. */
function addsMetadataOrRules(state: State, subject: string): boolean {
  const { defaultMetadata, overrideMetadata, defaultRuleSet, overrideRuleSet } = state.config(subject)
  return [defaultMetadata, overrideMetadata, defaultRuleSet, overrideRuleSet].some((each) => each != null)
}

function mergeMetadata(layers: (Metadata | undefined)[]): Metadata | undefined {
  const given = layers.filter((each) => each !== undefined && each !== null)
  if (given.length <= 1) return given[0]
  const merge = (name: 'tags' | 'properties') => {
    const entries = given.flatMap((each) => Object.entries(each[name] ?? {}))
    return entries.length === 0 ? undefined : sortKeys(Object.fromEntries(entries))
  }
  const sensitive = [...new Set(given.flatMap((each) => each.sensitive ?? []))].sort()
  return { tags: merge('tags'), properties: merge('properties'), sensitive: sensitive.length ? sensitive : undefined }
}

function mergeRuleSets(layers: (RuleSet | undefined)[]): RuleSet | undefined {
  const given = layers.filter((each) => each !== undefined && each !== null)
  if (given.length <= 1) return given[0]
  const lists = RULE_LISTS.map((list) => {
    const rules = given.flatMap((each) => each[list] ?? [])
    const last = new Map(rules.map((rule) => [rule.name, rule]))
    return [list, rules.length === 0 ? undefined : rules.filter((rule) => last.get(rule.name) === rule)]
  })
  return Object.assign({}, ...given, Object.fromEntries(lists))
}
