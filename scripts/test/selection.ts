// Decides which test files a command line of `npm test` runs.
import { statSync } from 'node:fs'
import { isAbsolute, join, posix, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { allMutants } from '../mutants/all.ts'
import { AREAS, findAreas, isInArea } from './areas.ts'
import { KINDS, root, runsInOneProcess, testKind, withSlashes } from './test-files.ts'
import { isInGate, isInQuickTier } from './tiers.ts'

export const USAGE = `Usage: npm test -- [OPTIONS] [AREA | SOURCE_FILE | PART_OF_A_TEST_PATH]...

  (no arguments)   the quick tests; the gate if CI=true
  SOURCE_FILE      the tests of its package and its areas, until one fails: its folder's first, then the cheapest
  --gate           the gate, as CI runs it
  --all            the full suite, except files that have already passed with the same sources
  --shard 2/4      with --all: only the second of four shards
  --restart        with --all: discard the saved results first
  --only KINDS     only these kinds, separated by commas: ${KINDS.join(', ')}
  --broker apache  use Apache Kafka in tests that spawn a broker
  --measure        update the costs of the selected files; by default, those of the gate
  --list           print the selected files without running them

Areas: ${AREAS.join(', ')}

Exit codes: 0 all tests passed, 1 a test failed, 2 invalid arguments`

export type Tier = 'quick' | 'gate' | 'full' | 'custom'

export interface Selection {
  readonly tier: Tier
  readonly files: readonly string[]
  /** If a source file was named, the run stops at its first failure, and these files run before the others. */
  readonly nearest?: readonly string[]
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
  { allFiles, isCi }: { allFiles: readonly string[]; isCi: boolean }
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
  const paths = positionals.map(toPath)
  const named = new Set(paths.length > 0 ? paths.flatMap((path) => matchFiles(path, allFiles)) : allFiles)
  const files = allFiles
    .filter((file) => named.has(file) && kinds.includes(testKind(file)) && IS_IN_TIER[tier](file))
    .filter((_, index) => index % shard.count === shard.index)
  if (files.length === 0) throw new Error('No test file matches all the arguments.')

  const action = (['help', 'list', 'measure', 'restart'] as const).find((name) => values[name]) ?? 'run'
  const sources = paths.filter((path) => isFile(path) && !allFiles.includes(path))
  const nearest = sources.length > 0 ? sources.flatMap((source) => findNearest(source, files)) : undefined
  const hasStaticChecks = !isFiltered && shard.index === 0 && !values.measure
  return { tier, files, nearest, hasStaticChecks, action }
}

function toPath(word: string): string {
  return withSlashes(isAbsolute(word) ? relative(root, word) : word).replace(/^\.\//, '')
}

function isFile(path: string): boolean {
  return statSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true
}

function matchFiles(path: string, allFiles: readonly string[]): string[] {
  if (allFiles.includes(path)) return [path]

  const files = isFile(path)
    ? findTestsOfSource(path, allFiles)
    : allFiles.filter((file) => (AREAS.includes(path) ? isInArea(file, path) : file.includes(path)))
  if (files.length === 0) throw new Error(`"${path}" matches no area and no test file.`)
  return files
}

/** Of the end-to-end tests, only those of the gate count. Some areas, such as the outbox, have hardly any other test. */
function findTestsOfSource(source: string, allFiles: readonly string[]): string[] {
  const areas = findAreas(source)
  const ownPackage = /^packages\/[^/]+\/[^/]+\//.exec(source)?.[0]
  const nearest = new Set(findNearest(source, allFiles))
  const isRelated = (file: string): boolean =>
    nearest.has(file) ||
    (ownPackage !== undefined && file.startsWith(ownPackage)) ||
    areas.some((area) => isInArea(file, area))
  return allFiles.filter((file) => isRelated(file) && (runsInOneProcess(file) || isInGate(file)))
}

/** The tests in the folder that mirrors the source file's, and those that kill its mutants. */
function findNearest(source: string, files: readonly string[]): string[] {
  const folder = posix.dirname(source.replace('/src/', '/test/'))
  const killers = allMutants.filter(({ file }) => file === source).map(({ killedBy }) => killedBy.file)
  return files.filter((file) => posix.dirname(file) === folder || killers.includes(file))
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
