// The package and image tests of one run share a single `npm run build -- --pack`.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { VERSION } from '@odradek/base'
import { temporaryDir } from './brokers.ts'
import { repositoryRoot } from './toolchains.ts'

/** Returns the output folder of the build. Copy it before changing it. */
export function sharedBuild(): string {
  // Without `flock`, each test file has its own build.
  const runDir = process.platform === 'linux' ? process.env.TEST_RUN_DIR : undefined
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
