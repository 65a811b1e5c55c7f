// Numbers that may only fall. A file has at most 700 lines, a function at most 70 (in sources and scripts; a test suite
// is one function). No file imports itself through the values of others, and ever fewer through their types.
// ratchet.json holds today's exceptions; test/house/ratchet.slow.test.ts compares. After making something smaller:
//
//   node scripts/check/ratchet.ts --write

import { execFileSync } from 'node:child_process'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findImportCircles } from './circles.ts'

export const linesMax = 700
export const functionLinesMax = 70
const root = join(import.meta.dirname, '../..')
export const ratchetFile = join(import.meta.dirname, 'ratchet.json')

/**
 * By file: its lines, and those of its longest function, when they are too many. By package: its files in circles of
 * imports.
 */
export type Ratchet = Record<
  string,
  { lines?: number; functionLines?: number; filesInCircles?: number; filesInTypeCircles?: number }
>

/** Blank lines and comments help the reader, so they do not count towards the size of a file. */
const isCode = (line: string): boolean => !/^\s*($|\/\/|\/\*|\*[ /]|\*$)/.test(line)

export function measure(): Ratchet {
  const ratchet: Ratchet = {}
  for (const file of globSync('{packages/*/*/{src,test,bin},scripts,test,bench}/**/*.{ts,mjs}', {
    cwd: root,
    exclude: ['**/node_modules/**', '**/generated/**']
  }).sort()) {
    const lines = readFileSync(join(root, file), 'utf8').split('\n').filter(isCode).length
    if (lines > linesMax) ratchet[file] = { lines }
  }
  const findings = lint()
  for (const [file, functionLines] of longestFunctions(findings)) ratchet[file] = { ...ratchet[file], functionLines }
  for (const file of new Set(findings.filter(({ rule }) => rule === CIRCLES).map(({ file }) => file))) {
    const folder = /^packages\/[^/]+\/[^/]+|^[^/]+/.exec(file)?.[0] ?? file
    ratchet[folder] = { filesInCircles: (ratchet[folder]?.filesInCircles ?? 0) + 1 }
  }
  for (const folder of globSync('packages/*/*', { cwd: root }).sort()) {
    const filesInTypeCircles = findImportCircles(root, `${folder}/src`).flat().length
    if (filesInTypeCircles > 0) ratchet[folder] = { ...ratchet[folder], filesInTypeCircles }
  }
  return ratchet
}

const LONG_FUNCTIONS = 'lint/complexity/noExcessiveLinesPerFunction'
const CIRCLES = 'lint/suspicious/noImportCycles'

const ADVICE: Readonly<Record<string, string | undefined>> = {
  filesInCircles: `npx biome lint --only=${CIRCLES} shows them`,
  filesInTypeCircles: 'node scripts/check/circles.ts FOLDER shows them'
}

interface Finding {
  readonly rule: string
  readonly file: string
  readonly message: string
}

/** Runs the two rules of Biome. They are off in biome.json, where each allowed exception would be a lint error. */
function lint(): Finding[] {
  const biome = join(root, 'node_modules/@biomejs/biome/bin/biome')
  const args = [
    biome,
    'lint',
    `--only=${LONG_FUNCTIONS}`,
    `--only=${CIRCLES}`,
    '--config-path=scripts/check/ratchet-biome.json',
    '--reporter=json',
    '--max-diagnostics=none',
    'packages',
    'scripts',
    'bench'
  ]
  let output: string
  try {
    output = execFileSync(process.execPath, args, {
      cwd: root,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
      maxBuffer: 2 ** 28
    })
  } catch (error) {
    output = (error as { stdout: string }).stdout
  }
  const findings: Finding[] = []
  for (const { category, message, location } of JSON.parse(output).diagnostics) {
    const file = typeof location.path === 'string' ? location.path : location.path.file
    findings.push({ rule: category, file, message: typeof message === 'string' ? message : JSON.stringify(message) })
  }
  return findings
}

function longestFunctions(findings: readonly Finding[]): Map<string, number> {
  const longest = new Map<string, number>()
  for (const { file, message } of findings.filter(({ rule }) => rule === LONG_FUNCTIONS)) {
    const lines = Number(/\((\d+)\)|has (\d+)/.exec(message)?.slice(1).find(Boolean))
    if (!/\/test\//.test(file)) longest.set(file, Math.max(longest.get(file) ?? 0, lines))
  }
  return longest
}

/** The files that grew or could be lowered, one line each. */
export function compare(committed: Ratchet, actual: Ratchet): string[] {
  const limits = { lines: linesMax, functionLines: functionLinesMax, filesInCircles: 0, filesInTypeCircles: 0 }
  return [...new Set([...Object.keys(committed), ...Object.keys(actual)])].flatMap((file) =>
    (['lines', 'functionLines', 'filesInCircles', 'filesInTypeCircles'] as const).flatMap((key) => {
      const allowed = committed[file]?.[key] ?? limits[key]
      const now = actual[file]?.[key] ?? limits[key]
      const advice = ADVICE[key] ?? 'split it'
      if (now > allowed) return [`${file}: ${key} ${now}, at most ${allowed}: ${advice}`]
      return now < allowed
        ? [`${file}: ${key} fell to ${actual[file]?.[key] ?? 'the limit'}: run node scripts/check/ratchet.ts --write`]
        : []
    })
  )
}

if (process.argv.includes('--write')) writeFileSync(ratchetFile, `${JSON.stringify(measure(), null, 2)}\n`)
