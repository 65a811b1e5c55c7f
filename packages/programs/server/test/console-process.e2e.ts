// The console of a node runs in a process of its own, also with TLS.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { freePort } from '@odradek/testkit/ports'
import { startKafka } from 'odradek'
import { CertificateFolder } from '../src/certificates.ts'

const skip = process.platform !== 'linux' && 'the children of a process are read from /proc'
const children = () =>
  readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)

test('the process starts with the first visitor, again after its death, and exits with the node', {
  skip
}, async (t) => {
  t.mock.method(console, 'error', () => {})
  const address = `127.0.0.1:${await freePort()}`
  await using kafka = await startKafka({
    config: { 'odradek.console.listener': address, 'odradek.console.read.only': true }
  })
  assert.deepEqual(children(), [])
  assert.equal((await fetch(`http://${address}/api/topics`, { method: 'POST' })).status, 403)
  const [first] = children()
  process.kill(first, 'SIGKILL')
  await eventually(async () => assert.equal((await fetch(`http://${address}/api/cluster`)).status, 200))
  assert.deepEqual(
    children().map((pid) => pid === first),
    [false]
  )
  await kafka.stop()
  assert.deepEqual(children(), [])
})

test('a process that has finished its requests and is slow to exit causes no error message', { skip }, async (t) => {
  const logError = t.mock.method(console, 'error', () => {})
  const address = `127.0.0.1:${await freePort()}`
  await using kafka = await startKafka({ config: { 'odradek.console.listener': address } })
  const blockExit = "process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))"
  const { env } = process
  t.after(() => (process.env = env))
  process.env = { ...env, NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(blockExit)}` }
  assert.equal((await fetch(`http://${address}/api/cluster`)).status, 200)

  await kafka.stop()
  assert.deepEqual([children(), logError.mock.callCount()], [[], 0])
})

test('it serves TLS with a key store, and a wrong file fails startup', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-console-'))
  const certificates = new CertificateFolder(folder.path)
  const port = await freePort()
  const config = (file: string) => ({
    'odradek.console.listener': `127.0.0.1:${port}`,
    'odradek.console.ssl.keystore.location': file
  })
  const keyStore = certificates.issue('console', ['127.0.0.1'])
  await assert.rejects(startKafka({ config: config(certificates.file('ca.pem')) }), /cannot serve TLS/)
  await using _ = await startKafka({ config: config(keyStore) })
  const ca = readFileSync(certificates.file('ca.pem'))
  const [response] = await once(get(`https://127.0.0.1:${port}/topics`, { ca, agent: false }), 'response')
  assert.match(Buffer.concat(await response.toArray()).toString(), /There are no topics yet/)
})
