// The test files of one run share a single `npm run build -- --pack`, and other folders that are expensive to create.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { VERSION } from '@odradek/base'
import { temporaryDir } from './brokers.ts'
import { repositoryRoot } from './toolchains.ts'

/** Without `flock` and `cp`, each test file has its own folders. */
const runDir = process.platform === 'linux' ? process.env.TEST_RUN_DIR : undefined

/** Returns the output folder of the build. Copy it before changing it. */
export function sharedBuild(): string {
  const cwd = runDir ?? temporaryDir('build')
  const out = join(cwd, 'dist')
  const lock = runDir === undefined ? [] : ['flock', 'build.lock']
  const once = '[ -f build.log ] || { "$@" >build.tmp && mv build.tmp build.log; }'
  const build = [process.execPath, join(repositoryRoot, 'scripts/build/build.mjs'), '--pack', '--out', out]
  const [command, ...args] = [...lock, 'sh', '-c', once, 'sh', ...build]
  execFileSync(command, args, { cwd, stdio: 'pipe', timeout: 600_000 })

  const output = readFileSync(join(cwd, 'build.log'), 'utf8')
  assert.ok(output.includes(`npm install ${join(out, 'packs', `odradek-${VERSION}.tgz`)}\n`), output)
  return out
}

/** Keeps owners, modes and links. */
export const copyFolder = (from: string, to: string): void => void execFileSync('cp', ['-a', from, to])

/** Returns the folder that a file of this run has saved under the name. Copy it before changing it. */
export function findRunCopy(name: string): string | undefined {
  return runDir !== undefined && existsSync(join(runDir, name)) ? join(runDir, name) : undefined
}

export function saveRunCopy(name: string, folder: string): void {
  if (runDir === undefined) return

  const draft = join(runDir, `${name}.${process.pid}`)
  copyFolder(folder, draft)
  try {
    renameSync(draft, join(runDir, name))
  } catch (error) {
    // Another file may have saved its folder meanwhile.
    if (findRunCopy(name) === undefined) throw error
  }
}
