// Converts an error to an HTTP status and message for the API, and to an error page for the browser.
import { hasReason, OdradekError } from '@odradek/base'
import { firstCause, ImportError, Refusal, type RefusalCode, type RoutePermission } from '@odradek/operations'
import { HttpError } from './http.ts'
import { html, ROOT } from './pages/html.ts'
import type { Page } from './pages/page-parts.ts'
import { PREVIEW_HEADER, StalePreview } from './previews.ts'

export interface Failure {
  readonly status: number
  readonly code: string
  readonly message: string
  /** Replaces the message and code on a page. Not set for Kafka errors, because users search for their codes. */
  readonly pageMessage?: string
  /** Further fields of the API's response. */
  readonly details?: object
  readonly headers?: Readonly<Record<string, string>>
}

const refusalStatus: Readonly<Record<RefusalCode, number>> = {
  USAGE: 400,
  PROTECTED: 403,
  NOT_FOUND: 404,
  CONFLICT: 409,
  TIMED_OUT: 504
}
const NOT_FOUND_CODES =
  /^(UNKNOWN_TOPIC_OR_PARTITION|GROUP_ID_NOT_FOUND|RESOURCE_NOT_FOUND|TRANSACTIONAL_ID_NOT_FOUND)$/
const CONFLICT_CODES = /^(TOPIC_ALREADY_EXISTS|NON_EMPTY_GROUP|UNKNOWN_MEMBER_ID)$/

/** `permission` is the one that the request's route needs. */
export function describeFailure(error: unknown, permission?: RoutePermission): Failure {
  if (error instanceof Refusal) {
    return {
      ...describeFailure(new HttpError(refusalStatus[error.code], error.message)),
      pageMessage: error.pageMessage
    }
  }
  if (error instanceof HttpError) {
    const headers = error instanceof StalePreview ? { [PREVIEW_HEADER]: error.token } : undefined
    return { status: error.status, code: error.code, message: error.message, pageMessage: error.message, headers }
  }
  if (error instanceof ImportError) {
    const { code, message, lineMessage, unsentLines, uncertainLines } = error
    return { status: 400, code, message, details: { lineMessage, unsentLines, uncertainLines } }
  }

  const cause = firstCause(error)
  if (!(cause instanceof OdradekError)) return { status: 500, code: 'UNEXPECTED', message: String(error) }

  const { code, message } = cause
  if (code === 'REQUEST_TIMED_OUT') return { status: 504, code, message: `The cluster does not respond: ${message}` }
  if (NOT_FOUND_CODES.test(code)) return { status: 404, code, message }
  if (CONFLICT_CODES.test(code)) return { status: 409, code, message }
  if (code.endsWith('AUTHORIZATION_FAILED')) return { status: 403, code, message: withPermission(cause, permission) }
  return { status: cause.retriable ? 503 : 400, code, message }
}

/** A broker reports only the type of the resource for which it denied a request. */
function withPermission(error: OdradekError, permission = ''): string {
  // The client's explanation of a denial has the broker's error as its cause. The error of an item has none.
  const { code, message, cause } = error
  if (hasReason(error, 'PERMISSION_MISSING') && cause !== undefined) return message

  const [, operation, resource] = /^broker: (\w+) (.+)$/.exec(permission) ?? []
  if (code !== `${resource?.toUpperCase().replace(' ', '_')}_AUTHORIZATION_FAILED`) return message
  return `${message} (This needs at least the ${operation} permission on the ${resource}.)`
}

export function failurePage({ status, code, message, pageMessage }: Failure): Page {
  const title = status === 404 ? 'Not found' : 'That did not work'
  const text = pageMessage ?? html`${message}<br><small>${code}</small>`
  const checkup = status === 504 && html` <a href="${ROOT}/checkup">Look for the cause</a>`
  return {
    title,
    main: html`<h1>${title}</h1>
<p class="note error" data-failure>${text}${checkup}</p>
<p><a href="${ROOT}/" data-back>Go back</a></p>`
  }
}
