// Authorization: a user's permissions on a subject are the permissions on the subject's topic.
import type { Version } from './records.ts'
import { Code, refuse } from './refusal.ts'
import type { State } from './state.ts'
import { splitSubject } from './subjects.ts'

export type Operation = 'DESCRIBE' | 'WRITE' | 'DELETE' | 'ALTER_CONFIGS'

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

export function requireRight(rights: Rights, operation: Operation, subject: string): void {
  const topic = subjectTopic(subject)
  if (operation === 'DESCRIBE' ? mayDescribe(rights, subject) : rights(operation, topic)) return
  const resource = topic === undefined ? 'the cluster' : `the topic ${topic}`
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

export function requireVersionRight(rights: Rights, state: State, subject: string, version: number | 'latest'): void {
  const found = version === 'latest' ? undefined : state.version(subject, version)
  if (found === undefined || !mayRead(rights, state, found)) requireRight(rights, 'DESCRIBE', subject)
}
