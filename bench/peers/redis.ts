// Installs and starts Redis, and installs its clients.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { freePort, temporaryDir } from '../../test/support/brokers.ts'
import { cached, hashOf, run } from '../../test/support/toolchains.ts'
import { startProcess } from './row.ts'

export interface Redis {
  readonly port: number
  readonly pid: number
  /** The folder in which BullMQ and ioredis are installed. */
  readonly clientFolder: string
}

const PACKAGES = ['bullmq@6.9.0', 'ioredis@6.2.0']
const REDIS_VERSION = '8.8.0'

/** With `everysec`, Redis survives a crash of its process but does not wait for the disk, like `page-cache`. */
export async function startRedis(stack: AsyncDisposableStack, appendfsync: 'everysec' | 'always'): Promise<Redis> {
  const clientFolder = cached(`bullmq-${hashOf(PACKAGES.join())}`, (target) => {
    run('npm', ['install', '--prefix', target, '--ignore-scripts', '--no-audit', '--no-fund', ...PACKAGES])
  })
  const installed = cached(`redis-${REDIS_VERSION}`, (target) => {
    const spec = `redis-server=${REDIS_VERSION}`
    run('micromamba', ['create', '-q', '-y', '-p', join(target, 'env'), '-c', 'conda-forge', spec])
  })
  const folder = stack.adopt(temporaryDir('redis'), (path) => rmSync(path, { recursive: true, force: true }))
  const port = await freePort()
  const persistence = ['--dir', folder, '--appendonly', 'yes', '--appendfsync', appendfsync, '--save', '']
  const args = ['--bind', '127.0.0.1', '--port', `${port}`, ...persistence]
  const { child } = stack.use(startProcess(join(installed, 'env/bin/redis-server'), args))
  for await (const line of createInterface(child.stdout)) {
    if (line.includes('Ready to accept connections')) return { port, pid: Number(child.pid), clientFolder }
  }
  throw new Error('Redis exited during startup')
}
