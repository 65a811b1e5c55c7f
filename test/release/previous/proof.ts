import { cpSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../releases.ts'

/** These contain relative links, so their copies lead to the packages of the release. */
const WORKSPACE_LINKS = ['odradek', '@odradek', '.bin']

export function linkDependencies(folder: string): void {
  // The package `odradek` refers to itself through these files, which re-export the sources.
  cpSync(join(ROOT, 'lib'), join(folder, 'lib'), { recursive: true, verbatimSymlinks: true })
  mkdirSync(join(folder, 'node_modules'))
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    const [from, to] = [ROOT, folder].map((checkout) => join(checkout, 'node_modules', name))
    if (WORKSPACE_LINKS.includes(name)) cpSync(from, to, { recursive: true, verbatimSymlinks: true })
    else if (name !== '.cache') symlinkSync(from, to)
  }
}
