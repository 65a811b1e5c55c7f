// Installs a commit of this repository, and finds the packages of a checkout. Releases differ in their folder layout,
// so a package is always found by its name.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, sep } from 'node:path'
import { ROOT } from '../releases.ts'

const CACHE_FOLDER = join(ROOT, '.cache/releases')
const INSTALLED_PATHS = ['package.json', 'package-lock.json', 'packages']

export const hasCommit = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0

/** Returns a folder with the packages of the commit, and the dependencies of its own lockfile. The folder is kept. */
export function installCommit(commit: string): string {
  const folder = join(CACHE_FOLDER, commit)
  if (existsSync(folder)) return folder

  mkdirSync(CACHE_FOLDER, { recursive: true })
  const draft = mkdtempSync(`${folder}-`)
  try {
    const archive = execFileSync('git', ['archive', commit, ...INSTALLED_PATHS], { cwd: ROOT, maxBuffer: 2 ** 30 })
    execFileSync('tar', ['-xf', '-'], { cwd: draft, input: archive })
    execFileSync('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], { cwd: draft })
    renameSync(draft, folder)
  } catch (error) {
    rmSync(draft, { recursive: true, force: true })
    // Another process may have installed the same commit meanwhile.
    if (!existsSync(folder)) throw error
  }
  return folder
}

export const findPackage = (checkout: string, name: string): string =>
  realpathSync(join(checkout, 'node_modules', name))

export const findOdradekCommand = (checkout: string): string =>
  join(findPackage(checkout, 'odradek'), 'bin/odradek.mjs')

/** Loads an entry point, such as `odradek/streams`, as an application that has installed the checkout. */
export const loadEntryPoint = <T>(checkout: string, specifier: string): T =>
  createRequire(join(findPackage(checkout, 'odradek'), 'package.json'))(specifier)

/** These contain no product code, so a format can be added and recorded for an earlier release. */
const RECORDING_FOLDERS = ['test/release/fixtures', 'test/release/formats']

/** Returns why the checkout does not run the code of the commit, if there is a reason. */
export function findCheckoutMismatch(checkout: string, commit: string): string | undefined {
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: checkout, encoding: 'utf8' }).trimEnd()
  const head = git('rev-parse', 'HEAD')
  if (!head.startsWith(commit)) return `This checkout is at ${head.slice(0, 8)}. Check out ${commit} first.`

  const exclusions = RECORDING_FOLDERS.map((folder) => `:(exclude)${folder}`)
  const changes = git('status', '--porcelain', '--untracked-files=normal', '--', '.', ...exclusions)
  if (changes !== '') return `This checkout differs from ${commit}. Undo these changes first:\n${changes}`

  const used = findPackage(checkout, 'odradek')
  if (used.startsWith(realpathSync(checkout) + sep)) return undefined
  return `This checkout uses the packages of another one (${used}). Delete node_modules, and run \`npm ci\`.`
}
