// The routes of Confluent's REST interface, each with its permission and the parameters that it accepts.
import * as administration from './administration.ts'
import { findVersion, requireVersion, requireVersions, type VersionName } from './administration.ts'
import { readConfig, readMode, readSchemaRequest } from './bodies.ts'
import {
  type Call,
  currentState,
  flag,
  PlainText,
  page,
  resolveAlias,
  scopeName,
  subjectName,
  versionName
} from './call.ts'
import {
  type Config,
  computeGuid,
  pickContent,
  SCHEMA_TYPES,
  schemaTypeName,
  scopeKey,
  type Version
} from './records.ts'
import { Code, Refusal, refuse } from './refusal.ts'
import { type Candidate, lookUp, register, requireWritable, testCompatibility } from './registration.ts'
import { mayDescribe, mayRead, type Permission, requireRight, requireVersionRight } from './rights.ts'
import { GLOBAL_SCOPE, type State } from './state.ts'
import { ANY_CONTEXT, DEFAULT_CONTEXT, hasPrefix, joinSubject, qualify, splitSubject } from './subjects.ts'

export type Route = readonly [
  method: string,
  path: string,
  permission: Permission,
  parameters: string,
  handle: (call: Call) => unknown
]

const PAGED = 'offset limit'
const FORMATS = ['resolved', 'serialized', 'default']

export const routes: readonly Route[] = [
  ['GET', '', 'none', '', () => ({})],
  ['GET', 'schemas/ids/*', 'schema', 'subject format fetchMaxId', getById],
  ['GET', 'schemas/ids/*/schema', 'schema', 'subject format', schemaAlone(getById)],
  ['GET', 'schemas/ids/*/subjects', 'schema', `subject deleted ${PAGED}`, listSubjectsOfId],
  ['GET', 'schemas/ids/*/versions', 'schema', `subject deleted ${PAGED}`, listVersionsOfId],
  ['GET', 'schemas/guids/*', 'schema', 'format', getByGuid],
  ['GET', 'schemas/guids/*/ids', 'schema', '', listIdsOfGuid],
  ['GET', 'schemas/types', 'none', '', () => SCHEMA_TYPES],
  ['GET', 'schemas', 'filtered', `subjectPrefix deleted latestOnly ${PAGED}`, listSchemas],
  ['GET', 'subjects', 'filtered', `subjectPrefix deleted deletedOnly ${PAGED}`, listSubjects],
  ['POST', 'subjects/*', { subject: 'DESCRIBE' }, 'normalize format deleted', postLookUp],
  ['DELETE', 'subjects/*', { subject: 'DELETE' }, 'permanent', deleteSubject],
  ['GET', 'subjects/*/metadata', { subject: 'DESCRIBE' }, 'key value format deleted', getByMetadata],
  [
    'GET',
    'subjects/*/versions',
    { subject: 'DESCRIBE' },
    `deleted deletedOnly deletedAsNegative ${PAGED}`,
    listVersions
  ],
  ['POST', 'subjects/*/versions', { subject: 'WRITE' }, 'normalize format', postVersion],
  ['GET', 'subjects/*/versions/*', 'schema', 'format deleted', getVersion],
  ['DELETE', 'subjects/*/versions/*', { subject: 'DELETE' }, 'permanent', deleteVersion],
  ['GET', 'subjects/*/versions/*/schema', 'schema', 'format deleted', schemaAlone(getVersion)],
  ['GET', 'subjects/*/versions/*/referencedby', { subject: 'DESCRIBE' }, `deleted ${PAGED}`, listReferrers],
  ['POST', 'compatibility/subjects/*/versions', { subject: 'DESCRIBE' }, 'normalize verbose', postCompatibility],
  ['POST', 'compatibility/subjects/*/versions/*', { subject: 'DESCRIBE' }, 'normalize verbose', postCompatibility],
  ...['', '/*'].flatMap((scope): Route[] => [
    ['GET', `config${scope}`, scope ? { scope: 'DESCRIBE' } : 'none', 'defaultToGlobal', getConfig],
    ['PUT', `config${scope}`, { scope: 'ALTER_CONFIGS' }, '', putConfig],
    ['DELETE', `config${scope}`, { scope: 'ALTER_CONFIGS' }, '', deleteConfig],
    ['GET', `mode${scope}`, scope ? { scope: 'DESCRIBE' } : 'none', 'defaultToGlobal', getMode],
    ['PUT', `mode${scope}`, { scope: 'ALTER_CONFIGS' }, 'force', putMode],
    ['DELETE', `mode${scope}`, { scope: 'ALTER_CONFIGS' }, '', deleteMode]
  ]),
  ['GET', 'contexts', 'filtered', `contextPrefix ${PAGED}`, listContexts],
  ['DELETE', 'contexts/*', { cluster: 'ALTER_CONFIGS' }, '', deleteContext],
  // Confluent's Java serializers ask for a topic's associations, and log a warning if the route is missing.
  ['GET', 'associations/resources/*/*', 'none', `resourceType associationType lifecycle ${PAGED}`, () => []],
  ['GET', 'v1/metadata/id', 'none', '', getClusterId]
]

function schemaAlone(find: (call: Call) => Promise<{ schema: string }>) {
  return async (call: Call) => new PlainText((await find(call)).schema)
}

function readFormat({ query }: Call): string | undefined {
  const format = query.get('format')?.toLowerCase()
  if (format && !FORMATS.includes(format)) refuse(Code.BAD_REQUEST, `The format ${format} is not supported`)
  return format
}

async function presentContent(call: Call, stored: Version) {
  const format = readFormat(call)
  const schemaType = schemaTypeName(stored)
  let { schema } = stored
  if (format) {
    const { schemas, store } = call
    await schemas.load(schemaType)
    schema = (await schemas.decide(() => schemas.ask(store.state, stored, { kind: 'formatted', format }))) ?? schema
  }
  return { guid: computeGuid(stored), ...pickContent(stored), schemaType, schema }
}

async function present(call: Call, stored: Version) {
  const { subject, version, id, deleted } = stored
  return {
    subject,
    version,
    id,
    ...(await presentContent(call, stored)),
    deleted: call.store.state.traits.hasConfluentResponses ? deleted : deleted || undefined
  }
}

/** Confluent's registry omits `deleted` when it responds to a schema. */
async function presentMatch(call: Call, stored: Version) {
  const response = await present(call, stored)
  return call.store.state.traits.hasConfluentResponses ? { ...response, deleted: undefined } : response
}

/**
 * The subjects that may answer a read of `subject`, in order. For a subject of the default context, Confluent's registry
 * also tries the same name in the other contexts.
 */
function searchPath(state: State, subject: string): string[] {
  const { context, name } = splitSubject(subject)
  const isSearched = state.traits.searchesOtherContexts && (context === DEFAULT_CONTEXT || context === ANY_CONTEXT)
  return isSearched ? state.contexts().map((each) => joinSubject(each, name)) : [subject]
}

/** The first subject of the search path that has the version, or else `subject`. */
function subjectWithVersion(state: State, subject: string, name: VersionName, options: { deleted: boolean }): string {
  return searchPath(state, subject).find((each) => findVersion(state, each, name, options)) ?? subject
}

/** The versions with the id. A subject without a context is also looked for in the other contexts. */
async function findAllById(call: Call, { mayBeStale = false } = {}): Promise<readonly Version[]> {
  const id = /^\d+$/.test(call.segments[0]) ? Number(call.segments[0]) : -1
  const locate = (state: State) =>
    splitSubject(resolveAlias({ ...call, segments: [call.query.get('subject') ?? ''] }, state))
  const uses = (name: string) => (versions: readonly Version[]) =>
    versions.some((each) => name === '' || splitSubject(each.subject).name === name)
  const stale = locate(call.store.state)
  const known = call.store.state.byId(stale.context, id)
  // The schema for an id never changes, so it can be served even while Kafka is unavailable.
  const mayServe = mayBeStale && !call.store.isReplaced && known.length > 0
  if (mayServe && uses(stale.name)(known)) {
    call.store.refresh()
    return known
  }
  const state = await currentState(call).catch((error) => {
    if (mayServe && !call.store.isReplaced && call.store.state.contexts().length === 1) return call.store.state
    throw error
  })
  const { context, name } = locate(state)
  const isUsed = uses(name)
  const own = state.byId(context, id)
  if (isUsed(own)) return own
  const others = context === DEFAULT_CONTEXT && name !== '' ? state.contexts() : []
  const found = others.map((each) => state.byId(each, id)).find(isUsed) ?? own
  return found.length > 0 ? found : refuse(Code.SCHEMA_NOT_FOUND, `Schema ${call.segments[0]} not found`)
}

function readable({ rights, store }: Call, versions: readonly Version[]): readonly Version[] {
  const allowed = versions.filter((each) => mayRead(rights, store.state, each))
  if (allowed.length === 0) refuse(Code.NOT_AUTHORIZED, 'The user may describe no topic whose subject has this schema')
  return allowed
}

async function getById(call: Call) {
  const hasMaxId = flag(call, 'fetchMaxId')
  const versions = readable(call, await findAllById(call, { mayBeStale: !hasMaxId }))
  const stored = versions.findLast(({ subject }) => subject === call.query.get('subject')) ?? versions[0]
  const maxId = hasMaxId ? call.store.state.maxId(splitSubject(stored.subject).context) : undefined
  const deleted = call.store.state.traits.hasConfluentResponses ? stored.deleted : undefined
  return { subject: stored.subject, version: stored.version, ...(await presentContent(call, stored)), deleted, maxId }
}

async function listUses(call: Call) {
  const versions = readable(call, await findAllById(call)).filter((each) => flag(call, 'deleted') || !each.deleted)
  return versions.map(({ subject, version }) => ({ subject, version }))
}

async function listVersionsOfId(call: Call) {
  return page(call, await listUses(call))
}

async function listSubjectsOfId(call: Call) {
  return page(call, [...new Set((await listUses(call)).map(({ subject }) => subject))].sort())
}

async function findByGuid(call: Call): Promise<readonly Version[]> {
  const found = (await currentState(call)).byGuid(call.segments[0].toLowerCase())
  if (found.length === 0) refuse(Code.SCHEMA_NOT_FOUND, `Schema ${call.segments[0]} not found`)
  return readable(call, found)
}

/** Includes the subject, which identifies the context of the references. */
async function getByGuid(call: Call) {
  const [stored] = await findByGuid(call)
  const content = await presentContent(call, stored)
  if (!call.store.state.traits.hasConfluentResponses) return { subject: stored.subject, ...content }
  const needsContext = content.references !== undefined && splitSubject(stored.subject).context !== DEFAULT_CONTEXT
  return { subject: needsContext ? stored.subject : undefined, ...content, deleted: stored.deleted }
}

async function listIdsOfGuid(call: Call) {
  const state = await currentState(call)
  if (state.traits.hasConfluentResponses && state.byGuid(call.segments[0].toLowerCase()).length === 0) return []
  const ids = new Map((await findByGuid(call)).map(({ subject, id }) => [splitSubject(subject).context, id]))
  return [...ids].map(([context, id]) => ({ context, id }))
}

function subjectsWithPrefix(call: Call, state: State, byDefault: string): string[] {
  const prefix = qualify(call.query.get('subjectPrefix') ?? (call.parent || byDefault), { parent: call.parent })
  return state.subjects().filter((subject) => hasPrefix(subject, { prefix }) && mayDescribe(call.rights, subject))
}

async function listSchemas(call: Call) {
  const state = await currentState(call)
  const deleted = flag(call, 'deleted')
  const start = flag(call, 'latestOnly') ? -1 : 0
  const versions = subjectsWithPrefix(call, state, '').flatMap((each) => state.versions(each, { deleted }).slice(start))
  return await Array.fromAsync(page(call, versions), (each) => present(call, each))
}

async function listSubjects(call: Call) {
  const state = await currentState(call)
  const deleted = flag(call, 'deleted')
  const deletedOnly = flag(call, 'deletedOnly')
  const isListed = (subject: string) => (state.versions(subject).length > 0 ? !deletedOnly : deleted || deletedOnly)
  return page(call, subjectsWithPrefix(call, state, ':*:').filter(isListed))
}

async function listVersions(call: Call) {
  const state = await currentState(call)
  const deletedOnly = flag(call, 'deletedOnly')
  const asNegative = flag(call, 'deletedAsNegative')
  const versions = requireVersions(state, subjectName(call, state), {
    deleted: deletedOnly || flag(call, 'deleted')
  })
  const listed = versions.filter((each) => each.deleted || !deletedOnly)
  return page(call, listed).map(({ version, deleted }) => (deleted && asNegative ? -version : version))
}

async function getVersion(call: Call) {
  const name = versionName(call)
  const state = await currentState(call)
  const options = { deleted: flag(call, 'deleted') }
  const subject = subjectWithVersion(state, resolveAlias(call, state), name, options)
  requireVersionRight(call.rights, state, { subject, version: name, asked: scopeName(call) })
  return await present(call, requireVersion(state, subject, name, options))
}

async function listReferrers(call: Call) {
  const name = versionName(call)
  const state = await currentState(call)
  const options = { deleted: name !== 'latest' }
  const subject = subjectWithVersion(state, subjectName(call, state), name, options)
  const referrers = state.referrers(requireVersion(state, subject, name, options))
  const ids = referrers
    .filter((each) => (flag(call, 'deleted') || !each.deleted) && mayDescribe(call.rights, each.subject))
    .map(({ id }) => id)
  return page(
    call,
    [...new Set(ids)].sort((a, b) => a - b)
  )
}

async function getByMetadata(call: Call) {
  const state = await currentState(call)
  const keys = call.query.getAll('key')
  const values = call.query.getAll('value')
  if (keys.length !== values.length) refuse(Code.BAD_REQUEST, 'Each key needs a value')
  const found = requireVersions(state, subjectName(call, state), {
    deleted: flag(call, 'deleted')
  }).findLast((each) => keys.every((key, index) => each.metadata?.properties?.[key] === values[index]))
  return await present(call, found ?? refuse(Code.SCHEMA_NOT_FOUND, 'Schema not found'))
}

/** Loads the format of the schema in the body. */
async function readCandidate(call: Call): Promise<(state: State) => Candidate> {
  const { schemas } = call
  const request = readSchemaRequest(call.body)
  const normalize = flag(call, 'normalize')
  // Python and JavaScript clients send the same descriptor but count messages differently. A client without a user
  // agent keeps its indexes.
  const countsEntries = !request.schema.includes('{') && /^(python|$)/i.test(call.userAgent)
  await Promise.all(
    (request.schema.trim() ? [schemaTypeName(request)] : SCHEMA_TYPES).map((type) => schemas.load(type))
  )
  return (state) => {
    const subject = subjectName(call, state)
    // A reference makes its schema readable for all readers of this one.
    for (const reference of request.references ?? []) {
      const version = reference.version > 0 ? reference.version : 'latest'
      const referenced = qualify(reference.subject, { parent: subject })
      requireVersionRight(call.rights, state, { subject: referenced, version, asked: referenced })
    }
    return { state, schemas, subject, request, normalize, foldsMaps: normalize && !countsEntries }
  }
}

async function postVersion(call: Call) {
  // Reject an invalid format before the write.
  readFormat(call)
  const candidate = await readCandidate(call)
  const version = await call.schemas.decide(() => call.store.write((state) => register(candidate(state))))
  const { subject: _, ...response } = await presentMatch(call, version)
  return response
}

async function postLookUp(call: Call) {
  const candidate = (await readCandidate(call))(await currentState(call))
  const options = { deleted: flag(call, 'deleted') }
  const { state } = candidate
  for (const subject of searchPath(state, candidate.subject)) {
    if (state.versions(subject, options).length === 0) continue
    const found = await call.schemas.decide(() => lookUp({ ...candidate, subject }, options))
    if (found !== undefined) return await presentMatch(call, found)
  }
  requireVersions(state, candidate.subject, options)
  return refuse(Code.SCHEMA_NOT_FOUND, 'Schema not found')
}

async function postCompatibility(call: Call) {
  const name = call.segments.length > 1 ? versionName(call) : undefined
  const candidate = (await readCandidate(call))(await currentState(call))
  let previous = candidate.state.versions(candidate.subject)
  if (name !== undefined) previous = previous.filter((each) => name === 'latest' || each.version === name).slice(-1)
  if (typeof name === 'number' && previous.length === 0) refuse(Code.VERSION_NOT_FOUND, `Version ${name} not found.`)
  let messages: string[]
  try {
    messages = await call.schemas.decide(() => testCompatibility(candidate, previous))
  } catch (error) {
    if (!(error instanceof Refusal) || error.errorCode === Code.BUSY || !flag(call, 'verbose')) throw error
    messages = [error.message]
  }
  return { is_compatible: messages.length === 0, messages: flag(call, 'verbose') ? messages : undefined }
}

const readDeletion = (call: Call) => ({ permanent: flag(call, 'permanent'), rights: call.rights })

function deleteSubject(call: Call) {
  return call.store.write((state) => administration.deleteSubject(state, subjectName(call, state), readDeletion(call)))
}

function deleteVersion(call: Call) {
  return call.store.write((state) =>
    administration.deleteVersion(state, subjectName(call, state), versionName(call), readDeletion(call))
  )
}

/** The config that a scope reports as its own. The widest scopes always have one. */
function reportedConfig(state: State, scope: string): Config | undefined {
  const own = state.ownConfig(scope)
  if (!state.traits.usesNearestScope) return scope === '' ? state.config(scope) : own
  return own !== undefined || scope === '' || scope === GLOBAL_SCOPE ? state.withLevel(own) : undefined
}

async function getConfig(call: Call) {
  const state = await currentState(call)
  const scope = scopeName(call)
  if (flag(call, 'defaultToGlobal')) return state.config(scope)
  const message = `Subject '${scope}' does not have subject-level compatibility configured`
  return reportedConfig(state, scope) ?? refuse(Code.CONFIG_NOT_FOUND, message)
}

async function putConfig(call: Call) {
  const request = readConfig(call.body)
  const { compatibilityLevel: compatibility, ...others } = await call.store.write((state) =>
    administration.updateConfig(state, scopeName(call), request)
  )
  return { compatibility, ...others }
}

function deleteConfig(call: Call) {
  const scope = scopeName(call)
  return call.store.write((state) => {
    requireWritable(state, scope)
    const response = reportedConfig(state, scope) ?? refuse(Code.SUBJECT_NOT_FOUND, `Subject '${scope}' not found.`)
    return { records: [{ key: scopeKey('CONFIG', scope), value: null }], response }
  })
}

/** The mode that a scope reports as its own. */
function reportedMode(state: State, scope: string): string | undefined {
  if (!state.traits.usesNearestScope) return scope === '' ? state.mode(scope) : state.ownMode(scope)
  return state.ownMode(scope) ?? (scope === '' || scope === GLOBAL_SCOPE ? 'READWRITE' : undefined)
}

async function getMode(call: Call) {
  const state = await currentState(call)
  const scope = scopeName(call)
  const mode = flag(call, 'defaultToGlobal') ? state.mode(scope) : reportedMode(state, scope)
  return { mode: mode ?? refuse(Code.MODE_NOT_FOUND, `Subject '${scope}' does not have subject-level mode configured`) }
}

function putMode(call: Call) {
  const mode = readMode(call.body)
  // An import chooses ids, which all subjects share.
  if (mode === 'IMPORT') requireRight(call.rights, 'ALTER_CONFIGS', '')
  return call.store.write((state) => ({
    records: administration.setMode(state, scopeName(call), mode, { force: flag(call, 'force'), rights: call.rights }),
    response: { mode }
  }))
}

function deleteMode(call: Call) {
  const scope = scopeName(call)
  return call.store.write((state) => {
    const mode = reportedMode(state, scope)
    if (mode === undefined) refuse(Code.SUBJECT_NOT_FOUND, `Subject '${scope}' not found.`)
    return { records: [{ key: scopeKey('MODE', scope), value: null }], response: { mode } }
  })
}

/** A user without Describe on the cluster sees the contexts in which it may describe a subject. */
async function listContexts(call: Call) {
  const { rights, query } = call
  const state = await currentState(call)
  const contexts = state.contexts().filter((context) => context.startsWith(query.get('contextPrefix') ?? ''))
  if (rights('DESCRIBE')) return page(call, contexts)

  const subjects = state.subjects().filter((subject) => mayDescribe(rights, subject))
  const visible = new Set([DEFAULT_CONTEXT, ...subjects.map((subject) => splitSubject(subject).context)])
  return page(
    call,
    contexts.filter((context) => visible.has(context))
  )
}

export const contextName = (text: string): string => `.${text.replace(/^:?\.?|:$/g, '')}`

function deleteContext(call: Call) {
  const context = contextName(call.segments[0])
  return call.store.write((state) => ({ records: administration.deleteContext(state, context), response: undefined }))
}

async function getClusterId(call: Call) {
  const id = await call.clusterId()
  return { scope: { path: [], clusters: { 'kafka-cluster': id, 'schema-registry-cluster': 'schema-registry' } }, id }
}
