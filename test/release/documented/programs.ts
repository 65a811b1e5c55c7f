// The pages of the latest release whose programs run. With compiled-programs.e2e.ts, those of the gate may take about 90 CPU
// seconds.
import { isPageWithFragments } from '../compile.ts'
import type { Break } from './breaks.ts'

export interface Program {
  readonly page: string
  readonly check: 'commands' | 'snippets'
  readonly tier: 'gate' | 'full'
}

const guides = (names: string): string[] => names.split(/\s+/).map((name) => `docs/guides/${name}.md`)
const list = (tier: Program['tier'], check: Program['check'], pages: readonly string[]): Program[] =>
  pages.map((page) => ({ page, check, tier }))

export const PROGRAMS: readonly Program[] = [
  ...list('gate', 'snippets', ['README.md', 'docs/reference/client.md', 'docs/reference/queues.md']),
  ...list('gate', 'snippets', guides('client from-kafkajs streams')),
  ...list('gate', 'commands', ['README.md', ...guides('groups-and-transactions queues')]),
  ...list('gate', 'commands', guides('connect streams from-kafkajs commands')),
  ...list('full', 'commands', guides('apply event-sourcing erasure connectors http cluster testing')),
  ...list('full', 'snippets', guides('testing')),
  ...list('full', 'commands', guides('schema-registry iceberg console live-page rest-proxy mirror tiered-storage')),
  ...list('full', 'commands', guides('zookeeper metrics install'))
]

/** The other guides ask for a running `odradek start`. */
export const WITHOUT_BROKER = guides(
  'http live-page rest-proxy mirror cluster tiered-storage zookeeper metrics install testing'
)

export const isChecked = ({ page, check }: Break): boolean =>
  check === 'types'
    ? isPageWithFragments(page)
    : PROGRAMS.some((program) => program.page === page && program.check === check)
