// The heartbeat thread's source code. It is a string, so that it works from the sources, from the built package and
// from an application's bundle. heartbeat-thread.ts defines the message types.

export const HEARTBEAT_THREAD_SOURCE = `
const GRACE_MS_MAX = 100
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024

function connect({ host, port, timeoutMs, tls }, onOpen) {
  const options = { host, port, noDelay: true }
  let socket
  if (tls === undefined) socket = require('node:net').connect(options, onOpen)
  else {
    const { checksHostName, ...rest } = tls
    const { checkServerIdentity, connect } = require('node:tls')
    const check = (_, certificate) => (checksHostName ? checkServerIdentity(tls.name, certificate) : undefined)
    socket = connect({ ...rest, ...options, checkServerIdentity: check }, onOpen)
  }
  const timer = setTimeout(() => socket.destroy(), timeoutMs)
  socket.once(tls === undefined ? 'connect' : 'secureConnect', () => clearTimeout(timer))
  socket.on('close', () => clearTimeout(timer))
  return socket.on('error', () => {})
}

// The epoch follows the header, the throttle time, the error code, and two compact strings. It is 0 in an error.
function readEpoch(response) {
  if (response[4] !== 0 || response.readInt16BE(9) !== 0) return 0
  let at = 11
  for (let strings = 0; strings < 2; strings++) {
    let length = 0
    let shift = 0
    do {
      length |= (response[at] & 0x7f) << shift
      shift += 7
    } while (response[at++] & 0x80)
    at += Math.max(0, length - 1)
  }
  return response.readInt32BE(at)
}

class Member {
  epoch = 0
  isPinged = false
  isSending = false

  constructor({ port, deadline }) {
    this.port = port
    this.deadline = deadline
    port.on('message', (message) => this[message.kind](message))
    port.on('close', () => {
      clearTimeout(this.timer)
      this.socket?.destroy()
    })
  }

  pong() {
    this.isPinged = false
  }

  route({ options }) {
    this.options = options
    if (!this.isSending) this.socket?.destroy()
  }

  heartbeat({ heartbeat }) {
    const isRunning = this.beat?.intervalMs === heartbeat?.intervalMs
    this.beat = heartbeat
    if (heartbeat === undefined) this.epoch = 0
    if (!isRunning) this.ping()
  }

  login({ options, port }) {
    const socket = connect(options, () => port.postMessage('open'))
    const onData = (chunk) => port.postMessage(chunk)
    const onClose = () => socket.destroy()
    socket.on('data', onData).on('close', () => port.close())
    port.on('close', onClose).on('message', (message) => {
      if (message !== 'keep') return void socket.write(message)
      port.off('close', onClose).close()
      if (!socket.destroyed) this.use(socket.off('data', onData))
    })
    this.port.once('close', onClose)
    socket.on('close', () => this.port.off('close', onClose))
  }

  // The event loop may have been about to send a heartbeat when it was blocked, so it is asked twice in an interval.
  ping() {
    clearTimeout(this.timer)
    if (this.beat === undefined) return
    const periodMs = this.beat.intervalMs / 2
    const graceMs = Math.min(GRACE_MS_MAX, periodMs / 4)
    if (!this.isPinged) this.port.postMessage({ kind: 'ping' })
    this.isPinged = true
    this.timer = setTimeout(() => {
      if (this.isPinged && process.hrtime.bigint() < Atomics.load(this.deadline, 0)) this.send()
      this.timer = setTimeout(() => this.ping(), periodMs - graceMs)
    }, graceMs)
  }

  send() {
    if (this.isSending) return
    const { socket, options } = this
    if (socket === undefined) {
      if (options !== undefined) this.use(connect(options, () => this.isPinged && this.beat && this.send()))
      return
    }
    if (socket.connecting || socket.secureConnecting || socket.destroyed) return
    const { epochAt, timeoutMs } = this.beat
    const frame = Buffer.from(this.beat.frame)
    if (epochAt !== undefined) frame.writeInt32BE(Math.max(this.epoch, frame.readInt32BE(epochAt)), epochAt)
    this.isSending = true
    this.port.postMessage({ kind: 'sending' })
    this.responseTimer = setTimeout(() => socket.destroy(), timeoutMs)
    socket.write(frame)
  }

  use(socket) {
    this.socket?.destroy()
    this.settle(undefined)
    this.socket = socket
    let received = Buffer.alloc(0)
    socket.on('data', (chunk) => {
      received = Buffer.concat([received, chunk])
      if (received.length < 4) return
      const size = received.readUInt32BE(0)
      if (!this.isSending || size > RESPONSE_BYTES_MAX || received.length > 4 + size) return void socket.destroy()
      if (received.length < 4 + size) return
      const response = received.subarray(4)
      received = Buffer.alloc(0)
      try {
        if (this.beat?.epochAt !== undefined) this.epoch = Math.max(this.epoch, readEpoch(response))
        this.settle(response)
      } catch {
        socket.destroy()
      }
    })
    socket.on('close', () => {
      if (this.socket !== socket) return
      this.socket = undefined
      this.settle(undefined)
      this.port.postMessage({ kind: 'disconnected' })
    })
  }

  settle(response) {
    clearTimeout(this.responseTimer)
    if (this.isSending) this.port.postMessage({ kind: 'response', response })
    this.isSending = false
  }
}

require('node:worker_threads').parentPort.on('message', (message) => new Member(message))
`
