import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDir } from '../support/brokers.ts'
import { cached, hashOf, run } from '../support/toolchains.ts'

function install(folder: string, packages: readonly string[]): void {
  const options = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline']
  run('npm', ['install', '--prefix', folder, ...options, ...packages])
}

/** Copies a folder of fixtures and installs `own` in it. The pinned `tools` are cached, and linked into its parent. */
export function toolProject(fixtures: string, { tools, own }: { tools: readonly string[]; own?: string }): string {
  const cache = cached(`${fixtures}-${hashOf(tools.join())}`, (target) => install(target, tools))
  const parent = temporaryDir(fixtures)
  symlinkSync(join(cache, 'node_modules'), join(parent, 'node_modules'))

  const folder = join(parent, 'project')
  cpSync(join(import.meta.dirname, './fixtures', fixtures), folder, { recursive: true })
  if (own !== undefined) install(folder, [own])
  return folder
}
