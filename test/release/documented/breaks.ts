// Where the current code deliberately breaks what the latest release documents. Empty the lists after a release.
// See docs/internals/publishing.md.

/** The commit with the latest release's user docs. */
export const DOCS_COMMIT = '40f98485'

/** Replaces every occurrence of a text in a page. */
export interface Edit {
  readonly from: string
  readonly to: string
}

export interface Break {
  /** The bold sentence of the entry in CHANGELOG.md. */
  readonly entry: string
  readonly page: string
  /** What fails without the step: the page's `$` lines, its `ts` blocks, or their compilation. */
  readonly check: 'commands' | 'snippets' | 'types'
  /** The step of the entry, applied to the page. */
  readonly step: readonly Edit[]
}

export const BREAKS: readonly Break[] = []

/** By the bold sentence of their entry, as "owner: name" with the owners of names.json. */
export const REMOVED_NAMES: Readonly<Record<string, readonly string[]>> = {}

/** Messages for people that a page shows as a command's output. Their wording is not promised. */
export const REWORDINGS: readonly (Edit & { readonly page: string })[] = []
