// Decides which test files a command line of `npm test` runs.
import { statSync } from 'node:fs'
import { isAbsolute, join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { AREAS, findArea, isInArea } from './areas.ts'
import { readTestMap, type TestMap } from './measured/test-map.ts'
import { findNearestTests, isNeighbour } from './nearest.ts'
import { KINDS, root, testKind, withSlashes } from './test-files.ts'
import { isInGate, isInQuickTier } from './tiers.ts'

export const USAGE = `Usage: npm test -- [OPTIONS] [AREA | SOURCE_FILE | PART_OF_A_TEST_PATH]...

  (no arguments)   the quick tests; the gate if CI=true
  SOURCE_FILE      the tests that run this file, until one fails: those of its folder first, then the cheapest
  --gate           the gate, as CI runs it
  --all            the full suite, except files that have already passed with the same sources
  --shard 2/4      with --all: only the second of four shards
  --restart        with --all: discard the saved results first
  --only KINDS     only these kinds, separated by commas: ${KINDS.join(', ')}
  --broker apache  use Apache Kafka in tests that spawn a broker
  --measure        update the costs and the test map with the selected files; by default, those of the gate
  --list           print the selected files without running them

Areas: ${AREAS.join(', ')}

Exit codes: 0 all tests passed, 1 a test failed, 2 invalid arguments`

export type Tier = 'quick' | 'gate' | 'full' | 'custom'

export interface Selection {
  readonly tier: Tier
  readonly files: readonly string[]
  /** Those of the files that are nearest to a source file that was named. They run first. */
  readonly nearest: readonly string[]
  /** Those of the nearest files that are in a source file's own folder. They run before the others. */
  readonly neighbours: readonly string[]
  readonly hasStaticChecks: boolean
  readonly action: 'run' | 'restart' | 'measure' | 'list' | 'help'
}

const FLAG = { type: 'boolean' } as const
const VALUE = { type: 'string' } as const

const IS_IN_TIER: Readonly<Record<Tier, (file: string) => boolean>> = {
  quick: isInQuickTier,
  gate: isInGate,
  full: () => true,
  custom: () => true
}

/** Throws if an argument is invalid or matches nothing, so that a typo cannot produce a passing run. */
export function selectTests(
  args: string[],
  { allFiles, isCi, testMap }: { allFiles: readonly string[]; isCi: boolean; testMap?: TestMap }
): Selection {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { all: FLAG, gate: FLAG, restart: FLAG, measure: FLAG, list: FLAG, help: FLAG, only: VALUE, shard: VALUE }
  })
  if (values.all && values.gate) throw new Error('Use either --all or --gate.')
  if (!values.all && (values.shard !== undefined || values.restart))
    throw new Error('--shard and --restart need --all.')

  const isFiltered = positionals.length > 0 || values.only !== undefined
  let tier: Tier = isCi || values.measure ? 'gate' : 'quick'
  if (values.all) tier = 'full'
  else if (values.gate) tier = 'gate'
  else if (isFiltered) tier = 'custom'

  const kinds = parseKinds(values.only)
  const shard = parseShard(values.shard ?? '1/1')
  const matches = positionals.map((word) => matchFiles(word, allFiles, testMap))
  const named = new Set(
    matches.length > 0 ? matches.flatMap(({ nearest, others }) => [...nearest, ...others]) : allFiles
  )
  const files = allFiles
    .filter((file) => named.has(file) && kinds.includes(testKind(file)) && IS_IN_TIER[tier](file))
    .filter((_, index) => index % shard.count === shard.index)
  if (files.length === 0) throw new Error('No test file matches all the arguments.')

  const action = (['help', 'list', 'measure', 'restart'] as const).find((name) => values[name]) ?? 'run'
  const nearest = files.filter((file) => matches.some((match) => match.nearest.includes(file)))
  const neighbours = nearest.filter((file) => positionals.some((word) => isNeighbour(file, toPath(word))))
  const hasStaticChecks = !isFiltered && shard.index === 0 && !values.measure
  return { tier, files, nearest, neighbours, hasStaticChecks, action }
}

function toPath(word: string): string {
  return withSlashes(isAbsolute(word) ? relative(root, word) : word).replace(/^\.\//, '')
}

function isFile(path: string): boolean {
  return statSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true
}

function matchFiles(
  word: string,
  allFiles: readonly string[],
  testMap?: TestMap
): Record<'nearest' | 'others', string[]> {
  const path = toPath(word)
  if (allFiles.includes(path)) return { nearest: [], others: [path] }

  const map = isFile(path) ? (testMap ?? readTestMap(allFiles)) : undefined
  const nearest = map === undefined ? [] : findNearestTests(path, allFiles, map)
  if (map?.has(path)) return { nearest, others: [] }

  // No test is known to run this source file, so its area follows the guesses.
  const area = map === undefined ? AREAS.find((name) => name === path) : findArea(path)
  const others = allFiles.filter((file) => (area === undefined ? file.includes(path) : isInArea(file, area)))
  if (nearest.length + others.length === 0) throw new Error(`"${word}" matches no area and no test file.`)
  return { nearest, others }
}

function parseKinds(text: string | undefined): readonly string[] {
  const kinds = text?.split(',') ?? KINDS
  const unknown = kinds.find((name) => !KINDS.some((kind) => kind === name))
  if (unknown !== undefined) throw new Error(`"${unknown}" is not a kind of test.`)
  return kinds
}

function parseShard(text: string): { index: number; count: number } {
  const [number, count] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [0, 0]
  if (number < 1 || number > count) throw new Error(`--shard ${text} is invalid: 2/4 means the second of four shards.`)
  return { index: number - 1, count }
}
