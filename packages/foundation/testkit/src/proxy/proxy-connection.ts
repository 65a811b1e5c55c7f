// One connection through the proxy. Requests and responses are cut into frames, so that a response can be dropped,
// truncated, delayed or changed. Responses are sent in the order of the requests, including those of the proxy itself.
import { apiKeys, decodeRequestHeader, decodeResponseHeader, encodeResponseFrame } from '@odradek/protocol'
import { FrameReader } from '@odradek/transport'
import type { Socket, SocketHandlers } from '@odradek/world'
import type { FaultProxy, ProxyFault, ProxyRequest } from './fault-proxy.ts'
import { Lane } from './lane.ts'

const FRAME_BYTES_MAX = 128 << 20
/** The time from the last request of an abandoned connection to its end. */
const ABANDONED_END_MS = 5_000

interface Slot {
  readonly request: ProxyRequest
  readonly fault: ProxyFault | undefined
  answer: readonly Buffer[] | undefined
}

export class ProxyConnection {
  readonly #proxy: FaultProxy
  readonly #nodeId: number
  readonly #client: Socket
  readonly #requests = new FrameReader(() => FRAME_BYTES_MAX)
  readonly #responses = new FrameReader(() => FRAME_BYTES_MAX)
  /** Requests whose responses were not sent yet, oldest first. */
  readonly #slots: Slot[] = []
  #broker: Socket | undefined
  #up: Lane | undefined
  #down: Lane | undefined
  #isClosed = false
  /** No further response is sent: the connection ends after the previous ones. */
  #isEnding = false
  /** The client has disconnected, and the broker does not know it yet. */
  #isAbandoned = false

  constructor(proxy: FaultProxy, nodeId: number, client: Socket) {
    this.#proxy = proxy
    this.#nodeId = nodeId
    this.#client = client
    client.setHandlers(this.#handlers(this.#requests, (frame) => this.#onRequest(frame)))
    client.pause()
    proxy.connectBroker().then(
      (broker) => this.#join(broker),
      () => this.close()
    )
  }

  /** Continues after a stall. */
  pump(): void {
    this.#up?.pump()
    this.#down?.pump()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#up?.close()
    this.#down?.close()
    this.#client.destroy()
    this.#broker?.destroy()
    this.#proxy.forget(this.#nodeId, this)
  }

  #join(broker: Socket): void {
    if (this.#isClosed) {
      broker.destroy()
      return
    }
    this.#broker = broker
    const { world, up, down } = this.#proxy
    this.#up = new Lane(world, up, this.#client, broker)
    this.#down = new Lane(world, down, broker, this.#client)
    broker.setHandlers(this.#handlers(this.#responses, (frame) => this.#onResponse(frame)))
    broker.resume()
    this.#client.resume()
  }

  #handlers(reader: FrameReader, onFrame: (frame: Buffer) => void): SocketHandlers {
    const isClient = reader === this.#requests
    return {
      onData: (chunk) => {
        if (this.#isClosed) return
        reader.push(chunk)
        for (let frame = reader.next(); frame !== undefined && !this.#isClosed; frame = reader.next()) onFrame(frame)
      },
      target: () => reader.target(),
      onDrain: () => (isClient ? this.#down : this.#up)?.drained(),
      onEnd: () => this.#endAfterResponses(),
      onClose: () => this.#endAfterResponses()
    }
  }

  /** One side has closed the connection: the other side is closed after all earlier data was forwarded. */
  #endAfterResponses(): void {
    if (this.#isAbandoned) return
    if (this.#down === undefined) this.close()
    else this.#down.whenEmpty(() => this.close())
  }

  #onRequest(frame: Buffer): void {
    const header = decodeRequestHeader(frame)
    const codec = apiKeys.get(header.apiKey)?.request
    const decode = (): unknown => codec?.decodeAt(frame, header.bodyOffset, header.apiVersion).value
    let body: unknown
    const request: ProxyRequest = {
      ...header,
      nodeId: this.#nodeId,
      get body() {
        body ??= decode()
        return body as never
      }
    }
    this.#proxy.onRequest?.(request)
    const fault = this.#proxy.fault?.(request)
    if (fault === 'cut before') {
      this.close()
      return
    }
    if (typeof fault === 'object' && 'abandonedMs' in fault) {
      this.#abandon(frame, fault.abandonedMs)
      return
    }
    const own = typeof fault === 'object' && 'answer' in fault ? fault.answer : this.#proxy.cluster.refuse(request)
    if (own === undefined) this.#up?.push([sizePrefix(frame), frame])
    if (header.apiKey === 0 && (request.body as { acks: number }).acks === 0) return
    const slot: Slot = { request, fault, answer: undefined }
    this.#slots.push(slot)
    if (own === undefined) return
    slot.answer = Buffer.isBuffer(own) ? [own] : this.#encode(request, own)
    this.#flush()
  }

  #abandon(frame: Buffer, delayMs: number): void {
    this.#isAbandoned = true
    this.#up?.push([sizePrefix(frame), frame], delayMs)
    this.#client.destroy()
    this.#proxy.world.timers.schedule(delayMs + ABANDONED_END_MS, () => this.close())
  }

  #onResponse(frame: Buffer): void {
    if (this.#isAbandoned) return
    const slot = this.#slots.find(({ answer }) => answer === undefined)
    if (slot === undefined) return
    const { request } = slot
    this.#proxy.onResponse?.(request, frame.length)
    const { cluster } = this.#proxy
    if (cluster.rewrites(request.apiKey)) {
      const { bodyOffset } = decodeResponseHeader(frame, request)
      const body = apiKeys.get(request.apiKey)?.response.decodeAt(frame, bodyOffset, request.apiVersion).value
      cluster.rewrite(this.#nodeId, request.apiKey, body)
      slot.answer = this.#encode(request, body as object)
    } else slot.answer = [sizePrefix(frame), frame]
    this.#flush()
  }

  #encode(request: ProxyRequest, body: object): Buffer[] {
    const api = apiKeys.get(request.apiKey)
    if (api === undefined) throw new Error(`no API ${request.apiKey}`)
    return encodeResponseFrame(api.response, request, body as never)
  }

  #flush(): void {
    while (this.#slots[0]?.answer !== undefined && !this.#isEnding && !this.#isClosed) {
      const { fault, answer = [] } = this.#slots.shift() as Slot
      if (fault === 'swallow') {
        // The client would mistake the next response for the missing one, so nothing else may be sent.
        this.#isEnding = true
      } else if (fault === 'cut after' || fault === 'cut inside') {
        this.#isEnding = true
        const bytes = Buffer.concat(answer)
        if (fault === 'cut inside') this.#down?.push([bytes.subarray(0, bytes.length >> 1)])
        this.#endAfterResponses()
      } else this.#down?.push(answer, typeof fault === 'object' && 'lateMs' in fault ? fault.lateMs : 0)
    }
  }
}

function sizePrefix(frame: Buffer): Buffer {
  const size = Buffer.allocUnsafe(4)
  size.writeInt32BE(frame.length)
  return size
}
