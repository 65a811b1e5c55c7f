// Decides which test files a command line of `npm test` runs.
import { readFileSync, statSync } from 'node:fs'
import { isAbsolute, join, posix, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { AREAS, findArea, isInArea } from './areas.ts'
import { KINDS, root, testKind, withSlashes } from './test-files.ts'
import { isInGate, isInQuickTier } from './tiers.ts'

export const USAGE = `Usage: npm test -- [OPTIONS] [AREA | SOURCE_FILE | PART_OF_A_TEST_PATH]...

  (no arguments)   the quick tests; the gate if CI=true
  --gate           the gate, as CI runs it
  --all            the full suite, except files that have already passed with the same sources
  --shard 2/4      with --all: only the second of four shards
  --restart        with --all: discard the saved results first
  --only KINDS     only these kinds, separated by commas: ${KINDS.join(', ')}
  --broker apache  use Apache Kafka in tests that spawn a broker
  --list           print the selected files without running them

Areas: ${AREAS.join(', ')}

Exit codes: 0 all tests passed, 1 a test failed, 2 invalid arguments`

export type Tier = 'quick' | 'gate' | 'full' | 'custom'

export interface Selection {
  readonly tier: Tier
  readonly files: readonly string[]
  /** Those of the files whose subject is a source file that was named. They run first. */
  readonly nearest: readonly string[]
  readonly hasStaticChecks: boolean
  readonly action: 'run' | 'restart' | 'list' | 'help'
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
    options: { all: FLAG, gate: FLAG, restart: FLAG, list: FLAG, help: FLAG, only: VALUE, shard: VALUE }
  })
  if (values.all && values.gate) throw new Error('Use either --all or --gate.')
  if (!values.all && (values.shard !== undefined || values.restart))
    throw new Error('--shard and --restart need --all.')

  const isFiltered = positionals.length > 0 || values.only !== undefined
  let tier: Tier = isCi ? 'gate' : 'quick'
  if (values.all) tier = 'full'
  else if (values.gate) tier = 'gate'
  else if (isFiltered) tier = 'custom'

  const kinds = parseKinds(values.only)
  const shard = parseShard(values.shard ?? '1/1')
  const named = new Set(positionals.length > 0 ? positionals.flatMap((word) => matchFiles(word, allFiles)) : allFiles)
  const files = allFiles
    .filter((file) => named.has(file) && kinds.includes(testKind(file)) && IS_IN_TIER[tier](file))
    .filter((_, index) => index % shard.count === shard.index)
  if (files.length === 0) throw new Error('No test file matches all the arguments.')

  const action = (['help', 'list', 'restart'] as const).find((name) => values[name]) ?? 'run'
  const sources = positionals.map(toPath).filter((path) => isFile(path) && !allFiles.includes(path))
  const nearest = files.filter((file) => sources.some((source) => hasSubject(file, source)))
  return { tier, files, nearest, hasStaticChecks: !isFiltered && shard.index === 0, action }
}

function toPath(word: string): string {
  return withSlashes(isAbsolute(word) ? relative(root, word) : word).replace(/^\.\//, '')
}

function isFile(path: string): boolean {
  return statSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true
}

function matchFiles(word: string, allFiles: readonly string[]): string[] {
  const path = toPath(word)
  if (allFiles.includes(path)) return [path]

  const isSourceFile = isFile(path)
  const area = isSourceFile ? findArea(path) : AREAS.find((name) => name === path)
  const isNamed = (file: string) => (area === undefined ? file.includes(path) : isInArea(file, area))
  const files = allFiles.filter((file) => isNamed(file) || (isSourceFile && hasSubject(file, path)))
  if (files.length === 0) throw new Error(`"${word}" matches no area and no test file.`)
  return files
}

/**
 * The files that a test imports by path, and the files and folders in its `// Subjects:` line. Indirect imports do not
 * count, because almost every test reaches almost every source file.
 */
export function listSubjects(file: string): string[] {
  const text = readFileSync(join(root, file), 'utf8')
  const imports = text.matchAll(/\b(?:from|import)[\s(]+'(\.[^']+)'/g)
  const named = /^\/\/ Subjects: (.+)$/m.exec(text)?.[1].split(', ') ?? []
  return [...named, ...imports.map(([, specifier]) => posix.join(posix.dirname(file), specifier))]
}

function hasSubject(file: string, source: string): boolean {
  return listSubjects(file).some((subject) => (subject.endsWith('/') ? source.startsWith(subject) : source === subject))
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
