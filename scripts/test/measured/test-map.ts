// Reads and updates test-map.tsv, which lists the tests that `npm test -- FILE` runs for each source file.
// Hundreds of tests run a central file, so the map has only those that are most likely to notice a bug in a minute.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Costs, estimateSeconds } from './costs.ts'
import type { Recording } from './recorder.ts'

export type TestMap = ReadonlyMap<string, readonly string[]>

export const TEST_MAP_FILE = join(import.meta.dirname, 'test-map.tsv')

const HEADER = `# Source files, and hashes of the paths of their tests. Written by \`npm test -- --measure\`.
# \`npm test -- --list FILE\` prints the paths.
`
/** The CPU time of one source file's tests. Only a function that no other test runs justifies more. */
const BUDGET_SECONDS = 45
const COVERING_BUDGET_SECONDS = 70
const TESTS_MAX = 36
const LOAD_SECONDS = 0.3
/** What a function is worth after each test that runs it. Another test may take another branch, or assert more. */
const REPEAT_WORTH = 0.7

/** Paths would make the file ten times as large. A collision only selects one test too many. */
const hashPath = (file: string): string => createHash('sha256').update(file).digest('base64url').slice(0, 4)

export const readTestMap = (allFiles: readonly string[]): TestMap =>
  parseTestMap(readFileSync(TEST_MAP_FILE, 'utf8'), allFiles)

/** Omits the tests that no longer exist, and the source files that then have none. */
export function parseTestMap(text: string, allFiles: readonly string[]): TestMap {
  const byHash = Map.groupBy(allFiles, hashPath)
  const map = new Map<string, string[]>()
  for (const [, source, hashes] of text.matchAll(/^(.+)\t(.+)$/gm)) {
    const tests = hashes.split(' ').flatMap((hash) => byHash.get(hash) ?? [])
    if (tests.length > 0) map.set(source, tests)
  }
  return map
}

export function formatTestMap(map: TestMap): string {
  const lines = [...map].map(([source, tests]) => `${source}\t${[...new Set(tests.map(hashPath))].sort().join(' ')}\n`)
  return HEADER + lines.sort().join('')
}

/** The map keeps its entries for the tests that were not recorded. */
export function updateTestMap(old: TestMap, recordings: readonly Recording[], costs: Costs): TestMap {
  const recorded = new Set(recordings.map(({ file }) => file))
  const mapped = new Set([...old.values()].flat())
  const candidates = findCandidates(recordings, costs)
  const map = new Map<string, string[]>()

  for (const source of new Set([...old.keys(), ...candidates.keys()])) {
    const before = old.get(source) ?? []
    const kept = before.filter((file) => !recorded.has(file))
    // The functions of the kept tests are unknown, so a test that passes through the file would look indispensable.
    // A new test of another package counts only if its path has a word in common with that of the file.
    const isEligible = ({ file }: Candidate) =>
      kept.length === 0 ||
      before.includes(file) ||
      findPackage(file) === findPackage(source) ||
      (!mapped.has(file) && countSharedWords(file, source) > 0)
    const tests = [...kept, ...chooseTests(candidates.get(source)?.filter(isEligible) ?? [])]
    if (tests.length > 0) map.set(source, tests)
  }
  return map
}

interface Candidate {
  readonly file: string
  readonly seconds: number
  /** The functions of the source file that the test runs. */
  readonly functions: readonly number[]
  /** How much the test is about the source file, as opposed to passing through it. */
  readonly focus: number
}

const findPackage = (file: string): string => file.split('/', 2).join('/')

/** A test is about the code that it runs and few other tests do, and about the code that it is named after. */
function findCandidates(recordings: readonly Recording[], costs: Costs): Map<string, Candidate[]> {
  const testCounts = new Map<string, Map<number, number>>()
  for (const [source, positions] of recordings.flatMap(({ functions }) => Object.entries(functions))) {
    const counts = testCounts.get(source) ?? new Map<number, number>()
    for (const position of positions) counts.set(position, (counts.get(position) ?? 0) + 1)
    testCounts.set(source, counts)
  }

  const candidates = new Map([...testCounts.keys()].map((source): [string, Candidate[]] => [source, []]))
  for (const { file, functions } of recordings.toSorted((a, b) => (a.file < b.file ? -1 : 1))) {
    const rarities = Object.entries(functions).map(([source, positions]) => ({
      source,
      rarity: sum(positions.map((position) => 1 / Number(testCounts.get(source)?.get(position))))
    }))
    const total = sum(rarities.map(({ rarity }) => rarity))
    const seconds = estimateSeconds(file, costs) + LOAD_SECONDS
    for (const { source, rarity } of rarities) {
      const focus = Math.sqrt(rarity / total) * 2 ** countSharedWords(file, source)
      candidates.get(source)?.push({ file, seconds, functions: functions[source], focus })
    }
  }
  return candidates
}

function countSharedWords(test: string, source: string): number {
  const words = (path: string) => new Set(path.replace(/\..*/, '').replace(/s\b/g, '').split(/[/-]/).slice(1))
  return words(test).intersection(words(source)).size
}

/** Takes the test with the most worth for its cost, again and again: first to run every function, then to repeat them. */
function chooseTests(candidates: readonly Candidate[]): string[] {
  const chosen = new Set<Candidate>()
  const runCounts = new Map<number, number>()
  let spentSeconds = 0

  const choose = (budgetSeconds: number, worth: (runCount: number) => number): void => {
    while (chosen.size < TESTS_MAX) {
      let best: { candidate?: Candidate; score: number } = { score: 0 }
      for (const candidate of candidates) {
        const { seconds, functions, focus } = candidate
        if (chosen.has(candidate) || spentSeconds + seconds > budgetSeconds) continue
        const score = (sum(functions.map((each) => worth(runCounts.get(each) ?? 0))) * focus) / Math.sqrt(seconds)
        if (score > best.score) best = { candidate, score }
      }
      if (best.candidate === undefined) return

      chosen.add(best.candidate)
      spentSeconds += best.candidate.seconds
      for (const each of best.candidate.functions) runCounts.set(each, (runCounts.get(each) ?? 0) + 1)
    }
  }
  choose(COVERING_BUDGET_SECONDS, (runCount) => Number(runCount === 0))
  choose(BUDGET_SECONDS, (runCount) => REPEAT_WORTH ** runCount)
  return [...chosen].map(({ file }) => file)
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)
