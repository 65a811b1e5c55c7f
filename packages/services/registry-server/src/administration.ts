// Decides deletions and changes to configs and modes. The functions only read the state, and return the records to
// write.
import type { ConfigRequest } from './bodies.ts'
import { type Config, contextKey, NOOP_KEY, type RegistryRecord, schemaKey, scopeKey, type Version } from './records.ts'
import { Code, refuse } from './refusal.ts'
import { requireWritable } from './registration.ts'
import { mayDescribe, type Rights } from './rights.ts'
import type { State } from './state.ts'
import type { Decision } from './store.ts'
import { checkSubject, DEFAULT_CONTEXT, joinSubject } from './subjects.ts'

export type VersionName = number | 'latest'

interface Deletion {
  readonly permanent: boolean
  /** A refusal names only subjects that the user may describe. */
  readonly rights: Rights
}

export function requireVersions(state: State, subject: string, { deleted = false } = {}): readonly Version[] {
  const versions = state.versions(subject, { deleted })
  return versions.length > 0 ? versions : refuse(Code.SUBJECT_NOT_FOUND, `Subject '${subject}' not found.`)
}

/** In Confluent's registry, `latest` is never a soft-deleted version. */
export function findVersion(
  state: State,
  subject: string,
  name: VersionName,
  { deleted = false } = {}
): Version | undefined {
  if (name === 'latest') return state.versions(subject, { deleted: deleted && !state.traits.skipsDeletedLatest }).at(-1)
  return state.versions(subject, { deleted }).findLast((each) => each.version === name)
}

export function requireVersion(
  state: State,
  subject: string,
  name: VersionName,
  options: { deleted: boolean }
): Version {
  requireVersions(state, subject, options)
  return findVersion(state, subject, name, options) ?? refuse(Code.VERSION_NOT_FOUND, `Version ${name} not found.`)
}

export function deleteVersion(state: State, subject: string, name: VersionName, deletion: Deletion): Decision<number> {
  const { permanent } = deletion
  const found = requireVersion(state, subject, name, {
    deleted: permanent || name !== 'latest' || state.traits.skipsDeletedLatest
  })
  const which = `Subject '${subject}' Version ${found.version}`
  if (found.deleted && !permanent)
    refuse(Code.VERSION_SOFT_DELETED, `${which} was soft deleted. Set permanent=true to delete permanently`)
  if (!found.deleted && permanent)
    refuse(Code.VERSION_NOT_SOFT_DELETED, `${which} was not deleted first before being permanently deleted`)
  return { records: deleteInSubject(state, subject, [found], deletion), response: found.version }
}

export function deleteSubject(state: State, subject: string, deletion: Deletion): Decision<number[]> {
  const { permanent } = deletion
  const all = requireVersions(state, subject, { deleted: true })
  const live = state.versions(subject)
  if (live.length === 0 && !permanent)
    refuse(Code.SUBJECT_SOFT_DELETED, `Subject '${subject}' was soft deleted. Set permanent=true to delete permanently`)
  if (live.length > 0 && permanent)
    refuse(Code.SUBJECT_NOT_SOFT_DELETED, `Subject '${subject}' was not deleted first before being permanently deleted`)
  const versions = permanent ? all : live
  return {
    records: deleteInSubject(state, subject, versions, deletion),
    response: versions.map((each) => each.version)
  }
}

function deleteInSubject(
  state: State,
  subject: string,
  versions: readonly Version[],
  deletion: Deletion
): RegistryRecord[] {
  requireWritable(state, subject)
  const records = deleteVersions(state, versions, deletion)
  if (!deletion.permanent || versions.length < state.versions(subject, { deleted: true }).length) return records
  const keys = [scopeKey('CONFIG', subject), scopeKey('MODE', subject)].filter(
    (key) => state.currentValue(key) !== null
  )
  return [...records, ...keys.map((key) => ({ key, value: null }))]
}

function deleteVersions(state: State, versions: readonly Version[], { permanent, rights }: Deletion): RegistryRecord[] {
  const leaving = new Set(versions)
  for (const each of versions) {
    const referrers = state.referrers(each).filter((other) => !leaving.has(other) && (permanent || !other.deleted))
    if (referrers.length === 0) continue

    const shown = referrers.find(({ subject }) => mayDescribe(rights, subject))
    const target = mayDescribe(rights, each.subject) ? `version ${each.version} of ${each.subject}` : 'a version'
    const source = shown ? `for example from ${shown.subject}` : 'from subjects that the user may not describe'
    refuse(Code.REFERENCE_EXISTS, `One or more references exist to ${target}, ${source}`)
  }
  const records = versions.map((each) => ({
    key: schemaKey(each),
    value: permanent ? null : { ...each, deleted: true }
  }))
  return permanent ? [{ key: NOOP_KEY, value: state.currentValue(NOOP_KEY) }, ...records] : records
}

/** Fields that are not given keep their values. So do those that are null, except in Confluent's registry. */
export function updateConfig(state: State, scope: string, { config, nulls }: ConfigRequest): Decision<Config> {
  checkSubject(scope, { mayBeContext: true })
  requireWritable(state, scope)
  const key = scopeKey('CONFIG', scope)
  const next = { ...state.ownConfig(scope), ...config }
  if (!state.traits.clearsNullConfigFields)
    return { records: [{ key, value: { subject: key.subject, ...next } }], response: config }
  const response: Config = Object.fromEntries(
    Object.entries(next).filter(([name]) => name in config || !nulls.includes(name))
  )
  return {
    records: [{ key, value: { subject: key.subject, ...response, alias: response.alias || undefined } }],
    response
  }
}

export function setMode(
  state: State,
  scope: string,
  mode: string,
  { force, rights }: { readonly force: boolean; readonly rights: Rights }
): RegistryRecord[] {
  checkSubject(scope, { mayBeContext: true })
  const key = scopeKey('MODE', scope)
  const record = { key, value: { subject: key.subject, mode } }
  const versions = mode === 'IMPORT' && state.mode(scope) !== mode && !force ? state.inScope(scope) : []
  if (versions.some((each) => !each.deleted))
    refuse(Code.OPERATION_NOT_PERMITTED, 'Cannot import since found existing subjects')
  return versions.length === 0 ? [record] : [...deleteVersions(state, versions, { permanent: true, rights }), record]
}

export function deleteContext(state: State, context: string): RegistryRecord[] {
  const scope = joinSubject(context, '')
  requireWritable(state, scope)
  if (context === DEFAULT_CONTEXT || state.inScope(scope).length > 0)
    refuse(Code.CONTEXT_NOT_EMPTY, `The context ${context} is not empty`)
  return state.hasContextRecord(context) ? [{ key: contextKey(context), value: null }] : []
}
