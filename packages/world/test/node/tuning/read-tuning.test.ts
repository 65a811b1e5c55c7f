// The read turns of a socket, above a stream that the test drives.
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { NodeSocket, ReadBuffers, SCRATCH_BYTES } from '../../../src/node/socket.ts'
import { turn } from '../mocks.ts'

const scratch = Buffer.alloc(SCRATCH_BYTES)

/** The handlers do not report missing bytes, so the socket gets no low-water mark. */
async function open() {
  const [stream, reads] = [new PassThrough(), new ReadBuffers(scratch)]
  const socket = new NodeSocket(stream as never, reads).tuneReads()
  socket.setHandlers({ onData() {}, onDrain() {}, onEnd() {}, onClose() {} })
  await turn()

  /** Like node:net, stops reading when the hook returns false. */
  const receive = (bytes: number): void => {
    if (!reads.callback(bytes, scratch)) stream.pause()
  }
  return { stream, socket, receive }
}

/** Returns a socket that waits for its turn. */
async function exceedShare() {
  const [light, heavy] = [await open(), await open()]
  light.receive(100)
  for (let count = 0; count < 20 && !heavy.stream.isPaused(); count++) heavy.receive(SCRATCH_BYTES)
  assert.deepEqual([light.stream.isPaused(), heavy.stream.isPaused()], [false, true])
  return heavy
}

const passRotation = (): Promise<void> => turn().then(turn).then(turn)

test('a socket that has delivered its share is not read before its turn, even if its owner resumes it', async () => {
  const { stream, socket } = await exceedShare()
  socket.pause()
  socket.resume()
  assert.equal(stream.isPaused(), true)

  await passRotation()
  assert.equal(stream.isPaused(), false)
})

test('a socket that its owner has paused is not read in its turn', async () => {
  const { stream, socket } = await exceedShare()
  socket.pause()
  await passRotation()
  assert.equal(stream.isPaused(), true)

  socket.resume()
  assert.equal(stream.isPaused(), false)
})
