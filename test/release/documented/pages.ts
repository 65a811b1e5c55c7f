// The pages of the latest release, from the git history.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { ROOT } from '../releases.ts'
import { DOCS_COMMIT } from './breaks.ts'

const git = (...args: string[]): string => execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' })

/** The reason to skip a test of these pages, or false. Under CI, it throws instead. */
export function missingForPages(): string | false {
  if (spawnSync('git', ['cat-file', '-e', DOCS_COMMIT], { cwd: ROOT }).status === 0) return false
  const message = `The commit ${DOCS_COMMIT} is missing. Use a git clone with history (git fetch --unshallow).`
  return process.env.CI === 'true' ? assert.fail(message) : message
}

export const listReleasedFiles = (): string[] => git('ls-tree', '-r', '--name-only', DOCS_COMMIT).trim().split('\n')
export const readReleasedFile = (path: string): string => git('show', `${DOCS_COMMIT}:${path}`)
