// Authorization: a user's permissions on a subject are the permissions on the subject's topic.
import type { Version } from './records.ts'
import { Code, refuse } from './refusal.ts'
import type { State } from './state.ts'
import { splitSubject } from './subjects.ts'

export type Operation = 'DESCRIBE' | 'WRITE' | 'DELETE' | 'ALTER_CONFIGS'

/** What a route requires. `authorize` checks an operation before the route's handler runs. */
export type Permission =
  /** The response is the same for all users. */
  | 'none'
  /** A listing, which omits what the user may not describe. */
  | 'filtered'
  /** A read of one schema, which `mayRead` must allow. The handler checks it, because it first has to find the schema. */
  | 'schema'
  /** An operation on the path's subject, with any alias resolved. */
  | { readonly subject: Operation }
  /** An operation on the path's subject or context itself. */
  | { readonly scope: Operation }
  | { readonly cluster: Operation }

/** Without a topic, checks the permission on the cluster. */
export type Rights = (operation: Operation, topic?: string) => boolean

export const ALL_RIGHTS: Rights = () => true

/**
 * A subject that is not named after a topic uses the ACLs of a topic with the subject's name. A whole context has no
 * topic.
 */
function subjectTopic(subject: string): string | undefined {
  const { name } = splitSubject(subject)
  return name === '' || name === '__GLOBAL' ? undefined : name.replace(/(?<=.)-(key|value)$/s, '')
}

export function mayDescribe(rights: Rights, subject: string): boolean {
  const topic = subjectTopic(subject)
  return topic === undefined || rights('DESCRIBE', topic)
}

export function hasRight(rights: Rights, operation: Operation, subject: string): boolean {
  return operation === 'DESCRIBE' ? mayDescribe(rights, subject) : rights(operation, subjectTopic(subject))
}

/** `asked` is the name in the request. If that is an alias, the refusal does not reveal its target. */
export function requireRight(rights: Rights, operation: Operation, subject: string, { asked = subject } = {}): void {
  if (hasRight(rights, operation, subject)) return
  const topic = subjectTopic(subject)
  const isAlias = splitSubject(asked).name !== splitSubject(subject).name
  const own = topic === undefined ? 'the cluster' : `the topic ${topic}`
  const resource = isAlias ? `the target of the alias ${asked}` : own
  refuse(Code.NOT_AUTHORIZED, `The user lacks the permission ${operation} on ${resource}`)
}

/** A reader of a schema needs its references too, whatever their subjects are. */
export function mayRead(rights: Rights, state: State, version: Version): boolean {
  const reached = new Set([version])
  for (const each of reached) {
    if (mayDescribe(rights, each.subject)) return true
    for (const referrer of state.referrers(each)) reached.add(referrer)
  }
  return false
}

export function requireVersionRight(
  rights: Rights,
  state: State,
  { subject, version, asked }: { subject: string; version: number | 'latest'; asked: string }
): void {
  const found = version === 'latest' ? undefined : state.version(subject, version)
  if (found === undefined || !mayRead(rights, state, found)) requireRight(rights, 'DESCRIBE', subject, { asked })
}
