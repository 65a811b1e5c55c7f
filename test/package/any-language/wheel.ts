// Builds and installs the Python package, for tests and benchmarks.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { temporaryDir } from '../../support/brokers.ts'
import { sharedBuild } from '../../support/shared-build.ts'
import { repositoryRoot } from '../../support/toolchains.ts'

let wheel = process.env.ODRADEK_WHEEL

/** Builds it once in each process. ODRADEK_WHEEL names a wheel that is already built. */
export function builtWheel(): string {
  if (wheel) return wheel
  const args = [
    join(repositoryRoot, 'scripts/build/wheel.mjs'),
    '--built',
    sharedBuild(),
    '--out',
    temporaryDir('wheel')
  ]
  wheel = execFileSync(process.execPath, args, { encoding: 'utf8' }).trim()
  return wheel
}

/** Installs a wheel or a git URL into a new folder, and returns the environment in which `python` uses it. */
export function installPlugin(python: string, source: string): NodeJS.ProcessEnv {
  const folder = temporaryDir('plugin')
  const env = { ...process.env, ODRADEK_NODE: process.execPath }
  const options = ['--quiet', '--no-index', '--no-compile', '--disable-pip-version-check', '--target', folder]
  execFileSync(python, ['-m', 'pip', 'install', ...options, source], { env, stdio: 'pipe', timeout: 900_000 })
  return { ...env, PYTHONPATH: folder }
}
