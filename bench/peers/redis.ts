// Installs and starts Redis, and installs its clients.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { freePort, temporaryDir } from '../../test/support/brokers.ts'
import { cached, hashOf, run } from '../../test/support/toolchains.ts'
import { packageVersion, programVersion } from '../versions.ts'
import { startProcess } from './setup.ts'

export interface Redis {
  readonly port: number
  readonly pid: number
  /** The folder in which BullMQ and ioredis are installed. */
  readonly clientFolder: string
}

const PACKAGES = ['bullmq@6.9.14', 'ioredis@6.2.0']
const REDIS_VERSION = '8.8.0'

function installRedis(): { program: string; clientFolder: string } {
  const clientFolder = cached(`bullmq-${hashOf(PACKAGES.join())}`, (target) => {
    run('npm', ['install', '--prefix', target, '--ignore-scripts', '--no-audit', '--no-fund', ...PACKAGES])
  })
  const installed = cached(`redis-${REDIS_VERSION}`, (target) => {
    const spec = `redis-server=${REDIS_VERSION}`
    run('micromamba', ['create', '-q', '-y', '-p', join(target, 'env'), '-c', 'conda-forge', spec])
  })
  return { program: join(installed, 'env/bin/redis-server'), clientFolder }
}

export function redisVersions(): string[] {
  const { program, clientFolder } = installRedis()
  return [programVersion('Redis', program), ...['ioredis', 'bullmq'].map((name) => packageVersion(name, clientFolder))]
}

/** With `everysec`, Redis survives a crash of its process but does not wait for the disk, like `page-cache`. */
export async function startRedis(stack: AsyncDisposableStack, appendfsync: 'everysec' | 'always'): Promise<Redis> {
  const { program, clientFolder } = installRedis()
  const folder = stack.adopt(temporaryDir('redis'), (path) => rmSync(path, { recursive: true, force: true }))
  const port = await freePort()
  const persistence = ['--dir', folder, '--appendonly', 'yes', '--appendfsync', appendfsync, '--save', '']
  const args = ['--bind', '127.0.0.1', '--port', `${port}`, ...persistence]
  const { child } = stack.use(startProcess(program, args))
  for await (const line of createInterface(child.stdout)) {
    if (line.includes('Ready to accept connections')) return { port, pid: Number(child.pid), clientFolder }
  }
  throw new Error('Redis exited during startup')
}
