import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { createServerWorld } from '../src/server-world.ts'

/** A socket with tuned reads asks its handlers for the missing bytes after each read. */
async function tunesReads({ network }: World): Promise<boolean> {
  const closed = Promise.withResolvers<void>()
  let hasAsked = false
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, (socket) =>
    socket.setHandlers({
      missingBytes() {
        hasAsked = true
        return 0
      },
      onData() {},
      onDrain() {},
      onEnd() {},
      onClose: () => closed.resolve()
    })
  )
  connect(listener.port, '127.0.0.1').end('request')
  await closed.promise
  await listener.close()
  return hasAsked
}

test("a server's world tunes its reads, and an application's world does not", async () => {
  assert.equal(await tunesReads(createServerWorld({ logLevel: 'OFF', watchesDisk: false })), true)
  assert.equal(await tunesReads(createNodeWorld({ logLevel: 'OFF' })), false)
})
