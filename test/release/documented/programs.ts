// The pages of the latest release whose programs run. With compiled-programs.e2e.ts, those of the gate may take about 90 CPU
// seconds.
import { isPageWithFragments } from '../compile.ts'
import type { Break } from './breaks.ts'

export interface Program {
  /** Each page continues the previous one. */
  readonly pages: readonly string[]
  readonly check: 'commands' | 'snippets'
  readonly tier: 'gate' | 'full'
}

const pagesOf = (folder: string, names: string): string[] =>
  names.split(/\s+/).map((name) => `docs/${folder}/${name}.md`)
const eachOf = (folder: string, names: string): string[][] => pagesOf(folder, names).map((page) => [page])
const list = (tier: Program['tier'], check: Program['check'], ...programs: string[][]): Program[] =>
  programs.map((pages) => ({ pages, check, tier }))

export const FIRST_COMMANDS = 'docs/start/clients-and-tools.md'

const CLIENT_SNIPPETS = pagesOf(
  'client',
  `README connect produce consume seek retries transactions schemas declarations delayed-delivery errors admin
  share-consumer request-and-reply from-kafkajs`
)

/** The other guides ask for a running `odradek start`. */
const STANDALONE = [
  pagesOf('http', 'README browsers'),
  ...eachOf('http', 'live-page rest-proxy'),
  pagesOf('mirror', 'README'),
  ...eachOf('operate', 'deploy/cluster deploy/tiered-storage deploy/zookeeper monitor/metrics'),
  pagesOf('start', 'install'),
  pagesOf('testing', 'README simulation')
]

export const PROGRAMS: readonly Program[] = [
  ...list('gate', 'snippets', ['README.md']),
  ...list('gate', 'commands', [FIRST_COMMANDS], pagesOf('client', 'from-kafkajs')),
  ...list('gate', 'commands', pagesOf('queues', 'README ids batches limits results')),
  ...list('gate', 'commands', pagesOf('connect', 'README formats'), pagesOf('streams', 'README queries')),
  ...list('full', 'snippets', CLIENT_SNIPPETS),
  ...list('full', 'commands', ...eachOf('operate/manage', 'groups commands')),
  ...list('full', 'snippets', pagesOf('streams', 'README joins windows async state queries upgrades')),
  ...list('full', 'snippets', pagesOf('testing', 'README faults simulation clock')),
  ...list('full', 'commands', ...eachOf('operate', 'manage/apply manage/erasure monitor/console')),
  ...list('full', 'commands', ...eachOf('connect', 'http-sink iceberg'), pagesOf('client', 'event-sourcing')),
  ...list('full', 'commands', pagesOf('schemas', 'README compatibility serdes commands validation')),
  ...list('full', 'commands', ...STANDALONE)
]

export const needsBroker = ({ pages }: Program): boolean => !STANDALONE.some(([first]) => first === pages[0])

export const isChecked = ({ page, check }: Break): boolean =>
  check === 'types'
    ? isPageWithFragments(page)
    : PROGRAMS.some((program) => program.pages.includes(page) && program.check === check)
