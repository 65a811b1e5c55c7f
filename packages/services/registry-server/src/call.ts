// One request, as a route sees it.
import { assert } from '@odradek/base'
import type { VersionName } from './administration.ts'
import { INT_MAX } from './bodies.ts'
import { Code, refuse } from './refusal.ts'
import { hasRight, type Permission, type Rights, requireRight } from './rights.ts'
import type { Schemas } from './schemas.ts'
import type { State } from './state.ts'
import type { Store } from './store.ts'
import { qualify } from './subjects.ts'

interface Services {
  readonly store: Store
  readonly schemas: Schemas
  clusterId(): Promise<string | null | undefined>
}

export interface Call extends Services {
  readonly rights: Rights
  readonly permission: Permission
  /** The path segments that match the route's wildcards. */
  readonly segments: readonly string[]
  readonly query: URLSearchParams
  readonly body: unknown
  readonly userAgent: string
  /** The prefix of the context in a path that starts with /contexts/NAME, or empty. */
  readonly parent: string
}

/** A response that is sent as it is. */
export class PlainText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

export async function currentState({ store }: Call): Promise<State> {
  await store.catchUp()
  return store.state
}

export function flag({ query }: Call, name: string): boolean {
  const text = query.get(name)?.toLowerCase() || 'false'
  if (text !== 'true' && text !== 'false') refuse(Code.BAD_REQUEST, `The parameter ${name} must be true or false`)
  return text === 'true'
}

export function page<T>({ query }: Call, items: readonly T[]): readonly T[] {
  const offset = Number(query.get('offset') ?? 0)
  const limit = Number(query.get('limit') ?? -1)
  if (!Number.isInteger(offset) || !Number.isInteger(limit) || offset < 0)
    refuse(Code.BAD_REQUEST, 'The parameters offset and limit must be whole numbers')
  return items.slice(offset, limit < 0 ? undefined : offset + limit)
}

/** Checks the operation that the route declares. Must run before the route's handler. */
export async function authorize(call: Call): Promise<void> {
  const { permission, rights, store } = call
  if (typeof permission === 'string') return
  if ('cluster' in permission) return requireRight(rights, permission.cluster, '')
  if ('scope' in permission) return requireRight(rights, permission.scope, scopeName(call))

  // Only a refusal waits for the latest aliases. The handler gets its subject from subjectName, which checks it again.
  if (!hasRight(rights, permission.subject, resolveAlias(call, store.state)))
    subjectName(call, await currentState(call))
}

/** Returns the path's subject or context (empty for the default context). */
export function scopeName({ segments, parent }: Call): string {
  return qualify(segments[0] ?? '', { parent })
}

/** Returns the path's subject with any alias resolved, after checking the route's permission in this state. */
export function subjectName(call: Call, state: State): string {
  const { permission, rights } = call
  assert(typeof permission === 'object' && 'subject' in permission, 'the route declares a permission on its subject')
  const subject = resolveAlias(call, state)
  requireRight(rights, permission.subject, subject, { asked: scopeName(call) })
  return subject
}

export function resolveAlias(call: Call, state: State): string {
  const subject = scopeName(call)
  const alias = state.ownConfig(subject)?.alias
  return alias ? qualify(alias, { parent: subject }) : subject
}

export function versionName({ segments: [, text] }: Call): VersionName {
  if (text.toLowerCase() === 'latest' || text === '-1') return 'latest'
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= INT_MAX) return Number(text)
  return refuse(
    Code.INVALID_VERSION,
    `The specified version '${text}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`
  )
}
