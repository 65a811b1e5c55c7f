import assert from 'node:assert/strict'
import type { Server } from 'node:net'
import { test } from 'node:test'
import type { LinuxCalls } from '../../src/node/linux-calls.ts'
import { endLocalPacing } from '../../src/node/local-pacing.ts'

const [SOCKET, LISTENER] = [7, 8]

test('only connections within the machine lose the congestion control of the system', () => {
  const changed = (remoteAddress: string, localAddress: string, bound: string | undefined): number[] => {
    const descriptors: number[] = []
    const server = { address: () => (bound === undefined ? null : { address: bound }), _handle: { fd: LISTENER } }
    const calls = { useReno: (descriptor: number) => descriptors.push(descriptor) > 0 }
    endLocalPacing(
      { remoteAddress, localAddress, descriptor: SOCKET },
      server as unknown as Server,
      () => calls as LinuxCalls
    )
    return descriptors
  }
  assert.deepEqual(changed('10.0.0.2', '10.0.0.1', '::'), [])
  assert.deepEqual(changed('10.0.0.1', '10.0.0.1', '10.0.0.1'), [SOCKET])
  assert.deepEqual(changed('127.0.0.1', '127.0.0.1', '::'), [SOCKET])
  assert.deepEqual(changed('127.0.0.1', '127.0.0.1', undefined), [SOCKET])
  assert.deepEqual(changed('127.0.0.1', '127.0.0.2', '127.0.0.2'), [SOCKET, LISTENER])
  assert.deepEqual(changed('::1', '::1', '::1'), [SOCKET, LISTENER])
})
