// A TCP proxy on loopback, with one connection to the broker for each connection of a client. It disturbs the requests of
// transactions according to their client id.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { ApiKey, decodeRequestHeader } from '@odradek/protocol'

/**
 * - `cut`: the connection is lost, alternately before and after the broker gets the request.
 * - `delay`: the client loses its connection. The broker gets the request, and then the close, in the next transaction.
 * - `stall`: the client waits, and then loses all its connections. The broker gets the request, but no close.
 */
export type Fault = 'cut' | 'delay' | 'stall'

/** One in this many EndTxn requests is disturbed. A cut also hits AddPartitionsToTxn. */
const INTERVAL = 7
const STALL_MS = 5_200
/** The time for the broker to handle a request, before the client's next one is forwarded. */
const HANDLING_MS = 200

interface Link {
  readonly client: Socket
  readonly broker: Socket
  /** True once the broker must not learn that the client has closed. */
  isHeld: boolean
}

class Disturbance {
  readonly #fault: Fault
  readonly #clients = new Set<Socket>()
  #requests = 0
  #cuts = 0
  #deliverHeld: (() => void) | undefined

  constructor(fault: Fault) {
    this.#fault = fault
  }

  async forward(link: Link, frame: Buffer, apiKey: number): Promise<void> {
    this.#clients.add(link.client)
    const isCounted = apiKey === ApiKey.END_TXN || (apiKey === ApiKey.ADD_PARTITIONS_TO_TXN && this.#fault === 'cut')
    if (isCounted && ++this.#requests % INTERVAL === 3) return this.#disturb(link, frame)

    const deliverHeld = apiKey === ApiKey.PRODUCE ? this.#deliverHeld : undefined
    if (deliverHeld === undefined) return void link.broker.write(frame)

    // The held request arrives after the next transaction's record, and before the client learns that it is stored.
    this.#deliverHeld = undefined
    link.client.cork()
    link.broker.write(frame)
    await sleep(HANDLING_MS)
    deliverHeld()
    await sleep(HANDLING_MS)
    link.client.uncork()
  }

  async #disturb(link: Link, frame: Buffer): Promise<void> {
    const { client, broker } = link
    if (this.#fault === 'cut') {
      if (this.#cuts++ % 2 === 0) broker.write(frame)
    } else {
      link.isHeld = true
      if (this.#fault === 'stall') await sleep(STALL_MS)
      this.#deliverHeld = () => (this.#fault === 'stall' ? broker.write(frame) : broker.end(frame))
    }
    for (const lost of this.#fault === 'stall' ? this.#clients : [client]) lost.destroy()
  }
}

export async function startProxy(
  { port, brokerPort }: { port: number; brokerPort: number },
  faults: ReadonlyMap<string, Fault>
): Promise<Disposable> {
  const disturbances = new Map(Array.from(faults, ([clientId, fault]) => [clientId, new Disturbance(fault)]))
  const sockets = new Set<Socket>()

  async function relay(link: Link): Promise<void> {
    let pending = Buffer.alloc(0)
    for await (const chunk of link.client) {
      pending = Buffer.concat([pending, chunk])
      while (!link.client.destroyed && pending.length >= 4 && pending.length >= 4 + pending.readInt32BE()) {
        const frame = pending.subarray(0, 4 + pending.readInt32BE())
        pending = pending.subarray(frame.length)
        const { apiKey, clientId } = decodeRequestHeader(frame.subarray(4))
        const disturbance = disturbances.get(clientId ?? '')
        if (disturbance === undefined) link.broker.write(frame)
        else await disturbance.forward(link, frame, apiKey)
      }
    }
  }

  const server = createServer({ noDelay: true }, (client) => {
    const broker = connect({ host: '127.0.0.1', port: brokerPort, noDelay: true })
    const link = { client, broker, isHeld: false }
    for (const socket of [client, broker]) sockets.add(socket.on('error', () => client.destroy()))
    broker.on('data', (data) => client.write(data)).on('end', () => client.end())
    const close = () => link.isHeld || broker.end()
    relay(link).then(close, close)
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return {
    [Symbol.dispose]() {
      server.close()
      for (const socket of sockets) socket.destroy()
    }
  }
}
