// The connections of a client to real brokers. A test reads the requests here, and rewrites responses into those that
// our brokers do not give: wrong ones, and those of old versions. The broker has handled a request whose response is
// rewritten; `inject` of the cluster refuses one.
import assert from 'node:assert/strict'
import { ApiVersionsResponse, decodeResponseHeader, type MessageCodec } from '@odradek/protocol'
import type { ConnectOptions, Socket, SocketHandlers, World } from '@odradek/world'
import { CutOff, type Reply, splitFrames, WireRequest } from './frames.ts'

/** Undefined leaves the response as it is. */
type Change<T> = (response: T, request: WireRequest) => Reply<T> | undefined
type FrameChange = (frame: Buffer, request: WireRequest) => unknown

export class Wire {
  /** The world for the client. */
  readonly world: World
  readonly requests: WireRequest[] = []
  /** The host of each attempt to connect. */
  readonly connects: string[] = []
  readonly #changes = new Map<number | undefined, FrameChange>()

  constructor(world: World) {
    const connect = async (options: ConnectOptions): Promise<Socket> => {
      this.connects.push(options.host)
      return this.#tap(await world.network.connect(options), options.host)
    }
    this.world = { ...world, network: { ...world.network, connect } }
  }

  /** Returns the requests of one API so far, to all brokers or to one. */
  sent<T>(codec: MessageCodec<T>, host?: string): T[] {
    return this.requests
      .filter((request) => request.apiKey === codec.apiKey && (host === undefined || request.host === host))
      .map((request) => request.read(codec))
  }

  /** Rewrites the responses of one API until the result is removed, or another change replaces it. */
  rewrite<T>(codec: MessageCodec<T>, change: Change<NoInfer<T>>): { remove(): void } {
    this.#changes.set(codec.apiKey, (frame, request) => {
      const { bodyOffset } = decodeResponseHeader(frame, request)
      return change(codec.decodeAt(frame, bodyOffset, request.apiVersion).value, request)
    })
    return { remove: () => this.#changes.delete(codec.apiKey) }
  }

  /** Rewrites the first response for which `change` returns something. */
  rewriteOnce<T>(codec: MessageCodec<T>, change: Change<NoInfer<T>>): void {
    const rewriting = this.rewrite(codec, (response, request) => {
      const reply = change(response, request)
      if (reply !== undefined) rewriting.remove()
      return reply
    })
  }

  /** Makes the brokers look older to new connections: the highest versions by API key, or -1 for a missing API. */
  limitVersions(limits: Readonly<Record<number, number>>): void {
    this.rewrite(ApiVersionsResponse, (response) => ({
      ...response,
      apiKeys: response.apiKeys
        .map((api) => ({ ...api, maxVersion: Math.min(api.maxVersion, limits[api.apiKey] ?? api.maxVersion) }))
        .filter(({ minVersion, maxVersion }) => minVersion <= maxVersion)
    }))
  }

  #tap(socket: Socket, host: string): Socket {
    const waiting = new Map<number, WireRequest>()
    const onWritten = splitFrames((frame) => {
      const request = new WireRequest(frame, host)
      this.requests.push(request)
      waiting.set(request.correlationId, request)
    })

    const setHandlers = (handlers: SocketHandlers): void => {
      // When one response is missing, all later ones of the connection are missing too.
      let isSilent = false
      const onData = splitFrames((frame) => {
        if (isSilent) return
        const request = waiting.get(frame.readInt32BE(0)) ?? assert.fail('a response without a request')
        const reply = this.#changes.get(request.apiKey)?.(frame, request) ?? withSize(frame)
        isSilent = reply === 'silence' || reply === 'hang up' || reply instanceof CutOff

        if (reply instanceof CutOff) handlers.onData(reply.bytes)
        if (!isSilent) handlers.onData(Buffer.isBuffer(reply) ? reply : request.encodeResponse(reply))
        else if (reply !== 'silence') socket.destroy()
      })
      socket.setHandlers({ ...handlers, target: () => undefined, onData })
    }

    const { remoteAddress, remotePort, localAddress, localPort } = socket
    return {
      remoteAddress,
      remotePort,
      localAddress,
      localPort,
      get bufferedBytes() {
        return socket.bufferedBytes
      },
      setHandlers,
      write: (chunks) => {
        for (const chunk of chunks) onWritten(Buffer.isBuffer(chunk) ? chunk : assert.fail('a client sends no files'))
        return socket.write(chunks)
      },
      pause: () => socket.pause(),
      resume: () => socket.resume(),
      end: () => socket.end(),
      destroy: (error) => socket.destroy(error)
    }
  }
}

function withSize(frame: Buffer): Buffer {
  const size = Buffer.alloc(4)
  size.writeInt32BE(frame.length)
  return Buffer.concat([size, frame])
}
