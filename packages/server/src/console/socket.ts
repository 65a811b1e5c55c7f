// A WebSocket at /api/topics/{topic}/live. The server sends the events of the topic, and each message of the client is
// one request to /api/topics/{topic}/records, with the same checks. Both directions wait for a slow client, and
// responses keep the order of the messages.
import { on } from 'node:events'
import type { Duplex } from 'node:stream'
import type { Console, ConsoleRequest, ConsoleResponse } from '@odradek/console'
import type { Upgrade } from '@odradek/world/http-server'
import { plainAddress } from '@odradek/world/node'
import { type WebSocket, WebSocketServer } from 'ws'

type ConsoleHandler = Pick<Console, 'answer'>

const { STATUS_CODES } = process.getBuiltinModule('node:http')
const WAITING_MESSAGES_MAX = 16
const INTERNAL_ERROR = 1011

export async function serveSocket(
  console: ConsoleHandler,
  { request, socket, head, messageBytesMax, signal }: Upgrade & { readonly messageBytesMax: number }
): Promise<void> {
  const { url = '', headers } = request
  const [, topicPath] = /^((?:\/[^/?]+)*\/api\/topics\/[^/?]+)\/live(\?|$)/.exec(url) ?? []
  if (topicPath === undefined) {
    const body = JSON.stringify({ code: 'NOT_FOUND', message: 'WebSockets are served at /api/topics/TOPIC/live' })
    return refuse(socket, { status: 404, headers: { 'content-type': 'application/json' }, body })
  }
  const response = await console.answer({
    method: 'GET',
    url,
    headers,
    body: '',
    isSocket: true,
    address: plainAddress(request.socket.remoteAddress),
    signal
  })
  if (typeof response.body === 'string') return refuse(socket, response)
  let opened: WebSocket | undefined
  // The callback runs at once, or never when the handshake is invalid.
  new WebSocketServer({ noServer: true, maxPayload: messageBytesMax }).handleUpgrade(
    request,
    socket,
    head,
    (client) => {
      opened = client
      // The library closes the connection with a code after an invalid message.
      client.on('error', () => {})
      const post = {
        method: 'POST',
        url: `${topicPath}/records`,
        headers: { ...headers, 'content-type': 'application/json' },
        signal
      }
      produce(console, client, post).catch(() => client.close(INTERNAL_ERROR))
    }
  )
  try {
    // The loop also runs without a client, because its end closes the consumer.
    for await (const event of response.body) {
      if (opened === undefined) break
      await send(opened, String(event))
    }
  } finally {
    opened?.close(INTERNAL_ERROR, 'The topic cannot be read: connect again with after=ID')
  }
}

async function produce(console: ConsoleHandler, client: WebSocket, post: Omit<ConsoleRequest, 'body'>): Promise<void> {
  for await (const [message] of on(client, 'message', { close: ['close'], highWaterMark: WAITING_MESSAGES_MAX })) {
    const { status, body } = await console.answer({ ...post, body: String(message) })
    await send(client, `{"${status < 400 ? 'sent' : 'error'}":${body}}`)
  }
}

/** Resolves also for a closed socket, whose received messages are still produced. */
const send = (client: WebSocket, text: string): Promise<unknown> => new Promise((resolve) => client.send(text, resolve))

function refuse(socket: Duplex, { status, headers, body }: ConsoleResponse): void {
  const lines = Object.entries({ ...headers, connection: 'close' }).map(([name, value]) => `${name}: ${value}\r\n`)
  socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}\r\n${body}`, () => socket.destroy())
}
