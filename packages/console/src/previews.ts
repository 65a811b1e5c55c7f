// An action does what its page showed, once, or is refused. A form carries a digest of the state that the user saw, and
// its handler compares that with the current state before it changes anything. Such forms run one at a time for each
// path, so the second of two identical confirmations sees the effect of the first.
import { hash } from 'node:crypto'
import { HttpError } from './http.ts'
import { type Html, html } from './pages/html.ts'

export const SHOWN_FIELD = '_shown'

/** The state must be JSON, and contain no secret: a digest lets its reader test guesses. */
const digest = (state: unknown): string => hash('sha256', JSON.stringify([state]), 'base64url').slice(0, 22)

/** The hidden field that binds a form to the state that its page shows. */
export const shownInput = (state: unknown): Html =>
  html`<input type="hidden" name="${SHOWN_FIELD}" value="${digest(state)}">`

/** `change` says what has happened if the state differs. A request without the field had no preview, and passes. */
export async function requireAsShown(form: URLSearchParams, change: string, readState: () => unknown): Promise<void> {
  const shown = form.get(SHOWN_FIELD)
  if (shown === null || shown === digest(await readState())) return
  throw new HttpError(409, `Nothing was changed: ${change} since this page was loaded. Load it again, and check it`)
}
