// The child's side of served-by-child.ts. It serves the connections that the node passes to it, until it receives
// `stop`.

import type { Socket } from 'node:net'
import type { KeySource } from './key-store.ts'
import type { ConnectionTaker } from './listener.ts'
import type { FromChild } from './served-by-child.ts'
import { endWithParent } from './supervisor.ts'

/** The node stops the process after a call of `onIdle`. */
export function serveParent<Options extends object>(
  create: (options: Options, onIdle: () => void, currentKeys: () => KeySource | undefined) => ConnectionTaker
): void {
  let keySource: KeySource | undefined
  let server: ConnectionTaker | undefined
  let connections = 0
  const stop = async (): Promise<void> => {
    await server?.close()
    process.send?.({ isClosed: true } satisfies FromChild, () => process.exit())
  }
  process.on(
    'message',
    (message: (Options & { keySource?: KeySource }) | 'connection' | 'stop', socket: Socket | undefined) => {
      if (message === 'stop') {
        void stop()
      } else if (message === 'connection') {
        connections++
        // The socket is missing if the client has already disconnected.
        if (socket !== undefined) server?.take(socket.on('error', () => socket.destroy()))
      } else {
        // Later options differ from the first only in their key source.
        keySource = message.keySource
        server ??= create(
          message,
          () => process.send?.({ idleAfter: connections } satisfies FromChild),
          () => keySource
        )
        if ('deno' in process.versions) process.send?.({} satisfies FromChild)
      }
    }
  )
  endWithParent()
}
