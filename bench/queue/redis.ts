// A Redis server for BullMQ, with `appendonly yes`.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { freePort, temporaryDir } from '../../test/interop/support/brokers.ts'

export async function startRedis() {
  const program = process.env.REDIS_SERVER ?? 'redis-server'
  const version = /v=(\S+)/.exec(String(spawnSync(program, ['--version']).stdout))?.[1]
  if (version === undefined)
    throw new Error(`${program} does not run: install Redis, or set REDIS_SERVER to its program`)

  const port = await freePort()
  const dir = temporaryDir('redis')
  const server = spawn(program, ['--bind', '127.0.0.1', '--port', String(port), '--dir', dir, '--appendonly', 'yes'])
  const exited = once(server, 'exit')

  let log = ''
  await new Promise<void>((resolve, reject) => {
    server.stdout.on('data', (text) => {
      log += text
      if (log.includes('Ready to accept connections')) resolve()
    })
    void exited.then(() => reject(new Error(`Redis has ended:\n${log}`)))
  })

  return {
    version,
    pid: Number(server.pid),
    address: `127.0.0.1:${port}`,
    async [Symbol.asyncDispose]() {
      server.kill()
      await exited
      rmSync(dir, { recursive: true, force: true })
    }
  }
}
