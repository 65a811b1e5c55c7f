// Provides the sources of one side: a folder after `npm ci`, or a commit of this repository.
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync
} from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { extractRelease } from '../previous/overlay.ts'
import { ROOT, releases } from '../releases.ts'

export const CACHE_FOLDER = join(ROOT, '.cache/twins')
export const LATEST_RELEASE = releases[releases.length - 1].commit
const SOURCES = [
  'package.json',
  ':(glob)packages/*/package.json',
  ':(glob)packages/*/src/**',
  ':(glob)packages/*/bin/**'
]
/** These contain relative links, so their copies lead to the packages of the commit. */
const WORKSPACE_LINKS = ['odradek', '@odradek', '.bin']

export interface Checkout {
  /** The folder or commit, as it was given. */
  readonly name: string
  readonly folder: string
}

export function openCheckout(name: string): Checkout {
  const folder = existsSync(join(name, 'packages')) ? resolve(name) : extractCommit(name)
  return { name, folder }
}

/** True for the extracted release, and for a clone of this repository whose sources are those of the release. */
export function isLatestRelease({ folder }: Checkout): boolean {
  if (!existsSync(join(folder, '.git'))) return basename(folder).startsWith(LATEST_RELEASE)
  return spawnSync('git', ['diff', '--quiet', LATEST_RELEASE, '--', ...SOURCES], { cwd: folder }).status === 0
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

function linkDependencies(folder: string): void {
  // The package `odradek` refers to itself through these files, which re-export the sources.
  cpSync(join(ROOT, 'lib'), join(folder, 'lib'), { recursive: true, verbatimSymlinks: true })
  mkdirSync(join(folder, 'node_modules'))
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    const [from, to] = [ROOT, folder].map((checkout) => join(checkout, 'node_modules', name))
    if (WORKSPACE_LINKS.includes(name)) cpSync(from, to, { recursive: true, verbatimSymlinks: true })
    else if (name !== '.cache') symlinkSync(from, to)
  }
}

export function hashFiles(folder: string, pattern: string): string {
  const hash = createHash('sha256')
  for (const file of globSync(pattern, { cwd: folder }).sort())
    hash.update(file).update(readFileSync(join(folder, file)))
  return hash.digest('hex').slice(0, 16)
}
