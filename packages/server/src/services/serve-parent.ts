// The child's side of served-by-child.ts: it serves the connections that the node passes to it, and ends with the node.

import type { Socket } from 'node:net'
import type { ConnectionTaker } from './listener.ts'
import type { FromChild } from './served-by-child.ts'
import { endWithParent } from './supervisor.ts'

/** The node ends the process after a call of `onIdle`. */
export function serveParent<Options>(create: (options: Options, onIdle: () => void) => ConnectionTaker): void {
  let server: ConnectionTaker | undefined
  let connections = 0
  process.on('message', (message: Options | 'connection', socket: Socket | undefined) => {
    if (message !== 'connection') {
      server = create(message, () => process.send?.({ idleAfter: connections } satisfies FromChild))
      return
    }
    connections++
    // A client that has gone in the meantime arrives without its socket.
    if (socket !== undefined) server?.take(socket.on('error', () => socket.destroy()))
  })
  endWithParent()
}
