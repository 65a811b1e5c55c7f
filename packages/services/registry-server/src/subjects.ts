// Subject names. `:.orders:name` is the subject `name` in the context `.orders`; a name without a prefix is in the
// default context `.`. Each context has separate schema ids.
import { Code, refuse } from './refusal.ts'

export const DEFAULT_CONTEXT = '.'
export const ANY_CONTEXT = '*'
const SUBJECT_LENGTH_MAX = 1024

export function splitSubject(subject: string): { context: string; name: string } {
  const match = subject.startsWith(':') ? /^:(\.[^:]*|\*(?=:))(?::(.*))?$/s.exec(subject) : null
  return match === null ? { context: DEFAULT_CONTEXT, name: subject } : { context: match[1], name: match[2] ?? '' }
}

export const joinSubject = (context: string, name: string): string =>
  context === DEFAULT_CONTEXT ? name : `:${context}:${name}`

/** A name without a context prefix inherits the context of `parent`. */
export function qualify(subject: string, { parent = '' } = {}): string {
  const { context, name } = splitSubject(subject)
  return joinSubject(name === subject ? splitSubject(parent).context : context, name)
}

export function checkSubject(subject: string, { mayBeContext = false } = {}): void {
  const { context, name } = splitSubject(subject)
  const isReserved = ['__GLOBAL', '__EMPTY', '*'].includes(name) || (name === '' && !mayBeContext)
  if (isReserved || subject.length > SUBJECT_LENGTH_MAX || /\p{Cc}/u.test(subject) || !/^\.[\w.-]*$/.test(context))
    refuse(Code.INVALID_SUBJECT, `The specified subject '${subject.slice(0, 100)}' is not a valid name.`)
}

export function hasPrefix(subject: string, { prefix }: { prefix: string }): boolean {
  const wanted = splitSubject(prefix)
  const given = splitSubject(subject)
  return (wanted.context === ANY_CONTEXT || wanted.context === given.context) && given.name.startsWith(wanted.name)
}
