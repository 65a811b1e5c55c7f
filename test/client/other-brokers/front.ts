// A broker behind a front on loopback, which offers fewer versions than the broker and accepts SASL itself.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { type ApiInfo, ApiKey, apiKeys, decodeRequestHeader, encodeResponseFrame } from '@odradek/protocol'
import { freePort, startBroker } from '../../support/brokers.ts'

export interface FrontOptions {
  /** The highest version of requests; -1 for one that is not offered. */
  readonly versionsMax?: Readonly<Record<number, number>>
  /** Returns the challenge for the only message of a client. Without it no authentication is required. */
  readonly authenticate?: (mechanism: string, message: Buffer) => Buffer
}

export async function startBehindFront({ versionsMax = {}, authenticate }: FrontOptions) {
  const brokerPort = await freePort()
  const offered = [...apiKeys.values()].flatMap(({ key, min, maxStable }) => {
    const isTelemetry = key === ApiKey.GET_TELEMETRY_SUBSCRIPTIONS || key === ApiKey.PUSH_TELEMETRY
    const maxVersion = Math.min(maxStable, versionsMax[key] ?? maxStable)
    return isTelemetry || maxVersion < min ? [] : [{ apiKey: key, minVersion: min, maxVersion }]
  })
  const sockets = new Set<Socket>()
  const server = createServer((client) => {
    const broker = connect(brokerPort, '127.0.0.1')
    broker.pipe(client)
    for (const socket of [client, broker]) {
      sockets.add(socket)
      socket.on('error', () => {}).on('close', () => [client.destroy(), broker.destroy()])
    }
    let mechanism = ''
    let isKnown = authenticate === undefined
    onFrames(client, (frame) => {
      const header = decodeRequestHeader(frame.subarray(4))
      const api = apiKeys.get(header.apiKey) as ApiInfo
      const request = <T>(): T => api.request.decodeAt(frame, 4 + header.bodyOffset, header.apiVersion).value as T
      const respond = (body: object) => client.write(Buffer.concat(encodeResponseFrame(api.response, header, body)))
      if (header.apiKey === ApiKey.API_VERSIONS) respond({ apiKeys: offered })
      else if (header.apiKey === ApiKey.SASL_HANDSHAKE) {
        mechanism = request<{ mechanism: string }>().mechanism
        respond({ mechanisms: [mechanism] })
      } else if (header.apiKey === ApiKey.SASL_AUTHENTICATE) {
        respond({ authBytes: authenticate?.(mechanism, request<{ authBytes: Buffer }>().authBytes) })
        isKnown = true
      } else if (isKnown) broker.write(frame)
      else client.destroy()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const broker = await startBroker({
    port: brokerPort,
    overrides: { 'advertised.listeners': `PLAINTEXT://${address}` }
  })
  return {
    address,
    async [Symbol.asyncDispose]() {
      server.close()
      for (const socket of sockets) socket.destroy()
      await broker[Symbol.asyncDispose]()
    }
  }
}

export function onFrames(socket: Socket, handle: (frame: Buffer) => void): void {
  let bytes = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => {
    for (bytes = Buffer.concat([bytes, chunk]); bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE();) {
      const frame = bytes.subarray(0, 4 + bytes.readInt32BE())
      bytes = bytes.subarray(frame.length)
      handle(frame)
    }
  })
}
