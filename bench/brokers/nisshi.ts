// Builds and starts Nisshi, a Kafka broker in Rust. Its SQLite engine has a write-ahead log with `synchronous=normal`,
// so a write survives a crash of the process but does not wait for the disk, like `page-cache`.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { eventually } from '@odradek/testkit'
import { freePort, temporaryDir } from '../../test/support/brokers.ts'
import { cached, run } from '../../test/support/toolchains.ts'
import { answersApiVersions } from '../support.ts'
import type { Target } from './target.ts'

const VERSION = '0.8.1'
const BUILD_MS_MAX = 3_600_000

export function installNisshi(): string {
  const folder = cached(`nisshi-${VERSION}`, (target) => {
    const features = ['--no-default-features', '--features', 'dynostore,libsql']
    run('cargo', ['install', `nisshi@${VERSION}`, '--locked', ...features, '--root', target], {
      timeoutMs: BUILD_MS_MAX
    })
  })
  return join(folder, 'bin/nisshi')
}

export async function startNisshi(): Promise<Target> {
  const [port, dataDir] = [await freePort(), temporaryDir('nisshi')]
  const url = `tcp://127.0.0.1:${port}`
  const args = [
    'broker',
    '--listener-url',
    url,
    '--advertised-listener-url',
    url,
    '--storage-engine',
    'sqlite://nisshi.db'
  ]
  // Only a variable could switch on its telemetry, so it gets none.
  const child = spawn(installNisshi(), [...args, '--silent'], {
    cwd: dataDir,
    env: {},
    stdio: ['ignore', 'ignore', 'inherit']
  })
  await eventually(async () => assert.ok(await answersApiVersions(port)), 30_000)
  return {
    bootstrapServers: `127.0.0.1:${port}`,
    nodes: [{ pid: Number(child.pid), dataDir }],
    loadShare: 0.02,
    [Symbol.asyncDispose]: async () => void child.kill('SIGKILL')
  }
}
