import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import * as tls from 'node:tls'
import { createNodeLogger, createNodeWorld } from '@odradek/world/node'
import { certificates } from './certificates.ts'

const { authority, server, client, foreign, onlyForServers } = certificates
const VERSIONS: tls.ConnectionOptions[] = [
  { maxVersion: 'TLSv1.2' },
  ...['AES_128_GCM_SHA256', 'AES_256_GCM_SHA384', 'CHACHA20_POLY1305_SHA256'].map((name) => ({
    ciphers: `TLS_${name}`
  }))
]

for (const clientAuth of ['required', 'requested'] as const)
  test(`where a certificate is ${clientAuth}, a refused client gets an alert with the reason, and is logged and reported`, async (t) => {
    const lines: string[] = []
    const refused: string[] = []
    const { network } = createNodeWorld({ logger: createNodeLogger({ write: (line) => lines.push(line) }) })
    const options = { ...server, ca: [authority.cert], clientAuth }
    const listener = await network.listen(
      { host: '127.0.0.1', port: 0, tls: () => options, onTlsRefused: (address) => refused.push(address) },
      (socket) => {
        socket.setHandlers({ onData() {}, onDrain() {}, onEnd() {}, onClose() {} })
        socket.write([Buffer.from('welcome')])
        socket.end()
      }
    )
    t.after(() => listener.close())
    const outcome = async (own: tls.ConnectionOptions): Promise<string> => {
      const socket = tls.connect({
        host: '127.0.0.1',
        port: listener.port,
        servername: 'localhost',
        ca: authority.cert,
        ...own
      })
      const result = await once(socket, 'data').then(String, ({ code }) => code.replace(/.*ALERT_/, ''))
      socket.destroy()
      return result
    }
    for (const version of VERSIONS) {
      const missing = version.maxVersion === undefined ? 'CERTIFICATE_REQUIRED' : 'HANDSHAKE_FAILURE'
      assert.equal(await outcome({ ...version, ...client }), 'welcome')
      assert.equal(await outcome({ ...version, ...foreign }), 'UNKNOWN_CA')
      assert.equal(await outcome({ ...version, ...onlyForServers }), 'UNSUPPORTED_CERTIFICATE')
      assert.equal(await outcome(version), clientAuth === 'required' ? missing : 'welcome')
    }
    assert.deepEqual(refused, Array(clientAuth === 'required' ? 12 : 8).fill('127.0.0.1'))
    assert.equal(lines.filter((line) => line.includes('Failed authentication with /127.0.0.1')).length, refused.length)
  })
