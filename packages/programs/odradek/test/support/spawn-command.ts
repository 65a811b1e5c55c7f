// Runs `odradek` as a child process, for the tests of signals and pipes.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'

export const odradek = [process.execPath, join(import.meta.dirname, '../../bin/odradek.mjs')]

/** The process has its own session, so that the test does not depend on its terminal. */
export function spawnCommand(t: TestContext, [program, ...args]: readonly string[]) {
  const child = spawn(program, args, { detached: true })
  t.after(() => child.kill('SIGKILL'))
  let errors = ''
  child.stderr.on('data', (chunk) => {
    errors += chunk
  })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    child,
    nextLine: async (): Promise<string> => (await lines.next()).value ?? '',
    ended: once(child, 'close').then(([code]) => ({ code, errors }))
  }
}

export function isListening(address: string): Promise<boolean> {
  const socket = connect(Number(address.split(':').at(-1)), '127.0.0.1')
  return once(socket, 'connect')
    .then(
      () => true,
      () => false
    )
    .finally(() => socket.destroy())
}
