// The globals of Node that the broker and the client use. The package `buffer` lacks base64url and the native methods of Node's Buffer.
import { Buffer } from 'buffer/index.js'

const { toString: textOf, write } = Buffer.prototype
const { from } = Buffer
// Its base64 decoder accepts both alphabets.
const known = (encoding) => (encoding === 'base64url' ? 'base64' : encoding)
Buffer.from = (value, encoding, length) => from(value, known(encoding), length)
Object.assign(Buffer.prototype, {
  toString(encoding, start, end) {
    const text = textOf.call(this, known(encoding), start, end)
    return encoding === 'base64url' ? text.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '') : text
  },
  write(text, ...rest) {
    return write.call(this, text, ...rest.map(known))
  }
})
for (const encoding of ['utf8', 'latin1', 'ascii', 'hex', 'base64', 'base64url'])
  Object.assign(Buffer.prototype, {
    [`${encoding}Slice`](start, end) {
      return this.toString(encoding, start, end)
    },
    [`${encoding}Write`](text, offset = 0, length = this.length - offset) {
      return this.write(text, offset, length, encoding)
    }
  })

// A message is the only task that a browser runs without a delay.
const { port1, port2 } = new MessageChannel()
const immediates = []
port1.onmessage = () => immediates.shift()()

Object.assign(globalThis, {
  Buffer,
  setImmediate(callback, argument) {
    immediates.push(() => callback(argument))
    port2.postMessage(undefined)
  },
  process: {
    env: {},
    versions: {},
    cwd: () => '/',
    nextTick: (callback) => queueMicrotask(callback),
    platform: 'browser',
    emitWarning: (text) => postMessage({ kind: 'broker', text }),
    // The broker's limits for groups and sessions are shares of the heap, whose size a worker cannot ask for.
    getBuiltinModule(name) {
      if (name !== 'node:v8') throw new Error(`${name} is not available in a browser tab`)
      return { getHeapStatistics: () => ({ heap_size_limit: 1024 ** 3 }) }
    },
    stderr: { write: (text) => postMessage({ kind: 'broker', text: text.replace(/\n +at .*/g, '').trimEnd() }) }
  }
})
