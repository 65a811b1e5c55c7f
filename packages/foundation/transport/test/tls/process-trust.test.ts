import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { rootCertificates } from 'node:tls'
import { createNodeWorld } from '@odradek/world/node'
import { leafKeyEncryptedPem, leafPem, trustJks } from './stores.ts'

test('the trust store of KAFKA_OPTS serves every connection that has none of its own', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek trust '))
  const server = createServer({ cert: leafPem, key: leafKeyEncryptedPem, passphrase: 'key-secret' }, (_, response) =>
    response.end()
  )
  const { env } = process
  t.after(() => {
    process.env = env
    server.close().closeAllConnections()
    rmSync(folder, { recursive: true })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const { network } = createNodeWorld({ logLevel: 'OFF' })
  const tls = { checksHostName: false }
  const get = (ca?: string[]) =>
    network.request({
      url: `https://127.0.0.1:${port}`,
      method: 'GET',
      headers: {},
      timeoutMs: 30_000,
      bodyBytesMax: 1,
      tls: { ...tls, ca }
    })
  const path = join(folder, 'trust.jks')
  process.env = { KAFKA_OPTS: `-Djavax.net.ssl.trustStore="${path}" -Djavax.net.ssl.trustStorePassword=store-secret` }
  await assert.rejects(get(), /certificate/)
  writeFileSync(path, trustJks)
  assert.equal((await get()).status, 200)
  const socket = await network.connect({ host: '127.0.0.1', port, tls })
  socket.destroy()
  await assert.rejects(get(rootCertificates.slice(0, 1)), /certificate/)
  writeFileSync(path, 'no store')
  await assert.rejects(get(), /trust.jks of KAFKA_OPTS cannot be read/)
})
