import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'
import { Kafka } from '../../src/index.ts'

const SO_SNDBUF = 7
const SO_RCVBUF = 8
const skip = process.platform !== 'linux' && 'needs Linux'

test('send.buffer.bytes and receive.buffer.bytes size the buffers of sockets', { skip }, async (t) => {
  const { default: koffi } = await import('koffi')
  const getsockopt = koffi.load(null).func('getsockopt', 'int', ['int', 'int', 'int', 'void *', 'void *'])
  const size = (descriptor: string, option: number): number => {
    const value = new Int32Array(1)
    getsockopt(Number(descriptor), 1, option, value, Int32Array.of(4))
    // Linux reserves as much again for its own use.
    return value[0] / 2
  }
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const brokers = `127.0.0.1:${(server.address() as AddressInfo).port}`
  await using kafka = new Kafka({ brokers, sendBufferBytes: 12_344, receiveBufferBytes: 23_456 })
  kafka
    .admin()
    .describeCluster()
    .catch(() => {})
  const [accepted] = await once(server, 'connection')
  t.after(() => accepted.destroy())
  accepted.on('error', () => {})
  await once(accepted, 'data')
  const sizes = readdirSync('/proc/self/fd').map((each) => `${size(each, SO_SNDBUF)} ${size(each, SO_RCVBUF)}`)
  assert.ok(sizes.includes('12344 23456'), sizes.join(', '))
})
