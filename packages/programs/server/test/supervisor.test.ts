// Real child processes, because the subject is how Node passes sockets to them.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { listenLazily } from '@odradek/world/node'
import { Child, programPath } from '../src/services/supervisor.ts'

const options = { timeout: 10_000, skip: process.platform === 'win32' && 'needs SIGSTOP' }

/** A service whose process is frozen during its startup, with two connections on their way to it. */
async function startFrozenService(t: TestContext) {
  const child = new Child(programPath('console/console-process'))
  void child.kill('SIGSTOP')
  t.after(() => child.kill())

  const taken = Promise.withResolvers<void>()
  const sockets: Socket[] = []
  const take = (socket: Socket): void => {
    child.handOver(socket)
    if (sockets.push(socket) === 2) taken.resolve()
  }
  const load = async () => ({ take, close: () => child.kill() })
  const listener = await listenLazily({ host: '127.0.0.1', port: 0 }, { load, onLoadFailed: taken.reject })
  const disconnected = Promise.all([1, 2].map(() => once(connect(listener.port, listener.host).resume(), 'close')))
  await taken.promise
  return { child, listener, sockets, disconnected }
}

test('a listener closes even if its child is killed before it has received a connection', options, async (t) => {
  const { listener, disconnected } = await startFrozenService(t)
  await listener.close()
  await disconnected
  await assert.rejects(once(connect(listener.port, listener.host), 'connect'), { code: 'ECONNREFUSED' })
})

test('connections that wait for a child are closed when it exits', options, async (t) => {
  const { child, listener, sockets, disconnected } = await startFrozenService(t)
  t.after(() => void listener.close())
  await child.kill()
  assert.ok(sockets.every(({ destroyed }) => destroyed))
  await disconnected
})
