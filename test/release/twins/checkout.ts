// Provides the sources of one side: a folder after `npm ci`, or a commit of this repository.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readJson } from '../formats/format.ts'
import { extractRelease } from '../previous/overlay.ts'
import { linkDependencies } from '../previous/proof.ts'
import { ROOT } from '../releases.ts'

export const CACHE_FOLDER = join(ROOT, '.cache/twins')
const SOURCES = [
  'package.json',
  ':(glob)packages/*/package.json',
  ':(glob)packages/*/src/**',
  ':(glob)packages/*/bin/**'
]

export interface Checkout {
  /** The folder or commit, as it was given. */
  readonly name: string
  readonly folder: string
  /** Without the patch number, such as `0.9`. */
  readonly version: string
}

export function openCheckout(name: string): Checkout {
  const folder = existsSync(join(name, 'packages')) ? resolve(name) : extractCommit(name)
  const { version } = readJson<{ version: string }>(join(folder, 'package.json'))
  return { name, folder, version: version.split('.', 2).join('.') }
}

/** The folder is kept, because Node's compile cache depends on its path. */
function extractCommit(name: string): string {
  const commit = execFileSync('git', ['rev-parse', '--verify', `${name}^{commit}`], { cwd: ROOT })
    .toString()
    .trim()
  const folder = join(CACHE_FOLDER, commit)
  if (existsSync(folder)) return folder

  mkdirSync(CACHE_FOLDER, { recursive: true })
  const draft = mkdtempSync(`${folder}-`)
  try {
    extractRelease({ folder: draft, commit }, SOURCES)
    rmSync(join(draft, 'release.tar'))
    linkDependencies(draft)
    renameSync(draft, folder)
  } catch (error) {
    rmSync(draft, { recursive: true, force: true })
    // Another process may have extracted the same commit meanwhile.
    if (!existsSync(folder)) throw error
  }
  return folder
}

export function hashFiles(folder: string, pattern: string): string {
  const hash = createHash('sha256')
  for (const file of globSync(pattern, { cwd: folder }).sort())
    hash.update(file).update(readFileSync(join(folder, file)))
  return hash.digest('hex').slice(0, 16)
}
