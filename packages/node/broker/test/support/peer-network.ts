// Other nodes at the wire, for the parts that open their own connections. The host `broker-2` is broker 2.
import assert from 'node:assert/strict'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  apiKeys,
  decodeRequestHeader,
  encodeResponseFrame
} from '@odradek/protocol'
import type { ConnectOptions, Socket, SocketHandlers, World } from '@odradek/world'
import type { answering } from './peers.ts'

type Answer = ReturnType<typeof answering>

export class PeerNetwork {
  /** The connections that are open. */
  readonly sockets = new Set<Socket>()
  /** An answer that throws ends its connection. */
  answers: Answer[] = []
  /** Sees each ApiVersions request before its response. */
  onApiVersions: (request: ApiVersionsRequest, host: string) => unknown = () => {}

  /** Takes over the connections of this world. */
  constructor(world: World) {
    Object.assign(world, { network: { connect: async (options: ConnectOptions) => this.#accept(options) } })
  }

  #accept({ host, port }: ConnectOptions): Socket {
    let handlers: SocketHandlers | undefined
    let unread = Buffer.alloc(0)
    const destroy = (error?: Error): void => {
      if (this.sockets.delete(socket)) queueMicrotask(() => handlers?.onClose(error))
    }

    const write: Socket['write'] = (chunks) => {
      unread = Buffer.concat([unread, ...chunks.map((chunk) => (Buffer.isBuffer(chunk) ? chunk : assert.fail()))])
      while (unread.length > 0) {
        const end = 4 + unread.readInt32BE(0)
        this.#respond(unread.subarray(4, end), host).then((frame) => handlers?.onData(frame), destroy)
        unread = unread.subarray(end)
      }
      return true
    }
    const socket: Socket = {
      remoteAddress: host,
      remotePort: port,
      localAddress: 'own',
      localPort: 1,
      bufferedBytes: 0,
      setHandlers: (given) => {
        handlers = given
      },
      write,
      pause() {},
      resume() {},
      end: destroy,
      destroy
    }
    this.sockets.add(socket)
    return socket
  }

  async #respond(frame: Buffer, host: string): Promise<Buffer> {
    const header = decodeRequestHeader(frame)
    const body = frame.subarray(header.bodyOffset)

    if (header.apiKey === ApiVersionsRequest.apiKey) {
      await this.onApiVersions(ApiVersionsRequest.decode(body, header.apiVersion), host)
      const offered = [...this.answers, { apiKey: header.apiKey, version: header.apiVersion }]
      const versions = offered.map(({ apiKey, version }) => ({ apiKey, minVersion: version, maxVersion: version }))
      return Buffer.concat(encodeResponseFrame(ApiVersionsResponse, header, { apiKeys: versions }))
    }

    const { answer, version } = this.answers.find(({ apiKey }) => apiKey === header.apiKey) ?? assert.fail()
    const codec = apiKeys.get(header.apiKey)?.response ?? assert.fail()
    const response = await answer(body, Number(host.split('-').at(-1)))
    return Buffer.concat(encodeResponseFrame(codec, header, codec.decode(response, version)))
  }
}
