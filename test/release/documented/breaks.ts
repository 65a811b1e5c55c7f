// Where the current code deliberately breaks what the latest release documents. Empty the lists after a release.
// See docs/internals/publishing.md.

/** The commit with the latest release's user docs. */
export const DOCS_COMMIT = '0e33fc2c'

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

const STREAM_NEEDS_ACK = 'A `stream()` that commits by itself throws if you request the next record before `ack()`.'

export const BREAKS: readonly Break[] = [
  {
    entry: STREAM_NEEDS_ACK,
    page: 'docs/guides/testing.md',
    check: 'snippets',
    step: [
      { from: 'for await (const { value } of client.consumer(', to: 'for await (const record of client.consumer(' },
      { from: "values.push(value ?? '')", to: "values.push(record.value ?? '')\n    record.ack()" },
      { from: "if (receipt.key !== 'o-1') continue", to: "receipt.ack()\n    if (receipt.key !== 'o-1') continue" }
    ]
  },
  {
    entry: STREAM_NEEDS_ACK,
    page: 'docs/guides/schema-registry.md',
    check: 'commands',
    step: [
      { from: 'for await (const { value } of kafka.consumer(', to: 'for await (const record of kafka.consumer(' },
      { from: '  console.log(value)\n', to: '  const { value } = record\n  console.log(value)\n  record.ack()\n' }
    ]
  }
]

/** By the bold sentence of their entry, as "owner: name" with the owners of names.json. */
export const REMOVED_NAMES: Readonly<Record<string, readonly string[]>> = {
  'A partition syncs before it acknowledges, unless its in-sync replicas are on two machines.': [
    'broker settings: odradek.single.machine.sync.enable'
  ]
}

/** Messages for people that a page shows as a command's output. Their wording is not promised. */
export const REWORDINGS: readonly (Edit & { readonly page: string })[] = []
