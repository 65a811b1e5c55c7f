// Finds the test files. The runner uses paths that are relative to the repository, with forward slashes.
import { globSync } from 'node:fs'
import { join, posix } from 'node:path'

export const root = join(import.meta.dirname, '../..')

export const KINDS = ['unit', 'golden', 'sim', 'fuzz', 'e2e'] as const
export type Kind = (typeof KINDS)[number]

export const withSlashes = (path: string): string => path.replaceAll('\\', '/')

export const isSlowUnitTest = (file: string): boolean => file.endsWith('.slow.test.ts')

const PATTERN = '{packages/*/*/test,test}/**/*.{test,sim,fuzz,e2e}.ts'

export const isTestFile = (file: string): boolean => file.endsWith('.ts') && posix.matchesGlob(file, PATTERN)

export function findTestFiles(): string[] {
  return globSync(PATTERN, { cwd: root, exclude: ['**/node_modules/**'] })
    .map(withSlashes)
    .sort()
}

export function testKind(file: string): Kind {
  if (file.endsWith('.golden.test.ts')) return 'golden'
  return KINDS.find((kind) => file.endsWith(`.${kind}.ts`)) ?? 'unit'
}

/** Unit tests, golden tests and simulations. The others start programs or run for long, and need their own lanes. */
export const runsInOneProcess = (file: string): boolean => !['e2e', 'fuzz'].includes(testKind(file))
