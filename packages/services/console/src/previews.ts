// An action does what its page showed, once, or is refused. A form carries a digest of the state that the user saw, and
// its handler compares that with the current state before it changes anything. Such forms run one at a time for each
// path, so the second of two identical confirmations sees the effect of the first. In the API, a header has the digest.
import { hash } from 'node:crypto'
import { HttpError } from './http.ts'
import { type Html, html } from './pages/html.ts'

export const SHOWN_FIELD = '_shown'
export const PREVIEW_HEADER = 'odradek-preview'

/** The state must be JSON, and contain no secret: a digest lets its reader test guesses. */
export const digest = (state: unknown): string => hash('sha256', JSON.stringify([state]), 'base64url').slice(0, 22)

/** The hidden field that binds a form to the state that its page shows. */
export const shownInput = (state: unknown): Html =>
  html`<input type="hidden" name="${SHOWN_FIELD}" value="${digest(state)}">`

export const wasShown = (form: URLSearchParams, state: unknown): boolean => form.get(SHOWN_FIELD) === digest(state)

/** `change` says what has happened if the state differs. A request without the field had no preview, and passes. */
export async function requireAsShown(form: URLSearchParams, change: string, readState: () => unknown): Promise<void> {
  if (!form.has(SHOWN_FIELD) || wasShown(form, await readState())) return
  throw new HttpError(409, `Nothing was changed: ${change} since it was shown. Load it again, and check it`)
}
