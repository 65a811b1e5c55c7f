import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connect } from 'node:tls'
import type { Settings } from '@odradek/connect'
import { CertificateFolder } from '@odradek/server/certificates'
import { createConsoleServer, listenForConsole, readKeyStore } from '@odradek/server/console'
import type { HttpRequest, TlsOptions } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { restWarnings } from '../../packages/programs/server/src/connect/addresses.ts'
import { openRest } from '../../packages/programs/server/src/connect/rest-listeners.ts'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { TestCluster } from './cluster.ts'

const HTTP = 'http://127.0.0.1:0'
const HTTPS = 'https://127.0.0.1:0'
const folder = mkdtempSync(join(tmpdir(), 'odradek-https-'))
after(() => rmSync(folder, { recursive: true }))
const [ours, theirs] = ['ours', 'theirs'].map((name) => new CertificateFolder(join(folder, name)))
const world = createNodeWorld({ logLevel: 'OFF' })

const pairOf = (file: string): TlsOptions => ({ cert: readFileSync(file), key: readFileSync(file) })
const anonymous = { ca: [readFileSync(ours.file('ca.pem'))] }
const known = { ...anonymous, ...pairOf(ours.issue('operator')) }
const stranger = { ...anonymous, ...pairOf(theirs.issue('operator')) }

function stores(prefix: string, more: Settings = {}, host = '127.0.0.1'): Settings {
  const settings = {
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': ours.issue(host, [host]),
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': ours.file('ca.pem'),
    ...more
  }
  return Object.fromEntries(Object.entries(settings).map(([name, value]) => [prefix + name, value]))
}

function send(url: string, tls: TlsOptions, method: HttpRequest['method'] = 'GET', body?: object) {
  const headers = { 'content-type': 'application/json' }
  return world.network.request({
    url,
    method,
    headers,
    body: JSON.stringify(body),
    tls,
    timeoutMs: 60_000,
    bodyBytesMax: 100_000
  })
}

const outcomeOf = (url: string, tls: TlsOptions = anonymous): Promise<number | 'refused'> =>
  send(url, tls).then(
    ({ status }) => status,
    () => 'refused'
  )

async function listening(worker: Settings) {
  const rest = await openRest(world, worker)
  rest.serve(async () => ({ status: 200 }))
  return { ...rest, [Symbol.asyncDispose]: rest.close }
}

test('workers with certificates forward requests, tasks and fencing to their leader', async () => {
  const worker = { listeners: HTTPS, ...stores('listeners.https.', { 'ssl.client.auth': 'required' }) }
  await using cluster = await TestCluster.start({ worker: { ...worker, 'exactly.once.source.support': 'enabled' } })
  await cluster.add()
  const { url, herder } = await cluster.add()
  assert.match(url, /^https:/)
  const file = join(cluster.folder, 'lines.txt')
  writeFileSync(file, 'one\n')
  for (const name of ['a', 'b']) {
    const config = { 'connector.class': 'FileStreamSource', file, topic: name }
    await eventually(async () =>
      assert.ok((await send(`${url}connectors/${name}/config`, known, 'PUT', config)).status < 300)
    )
  }
  await eventually(async () => {
    for (const name of ['a', 'b']) assert.equal((await herder.connectorOffsets(name)).length, 1)
    const statuses = ['a', 'b'].map((name) => herder.connectorStatus(name))
    assert.equal(new Set(statuses.map(({ connector }) => connector.worker_id)).size, 2)
    assert.equal(new Set(statuses.map(({ tasks }) => tasks[0].worker_id)).size, 2)
  })
})

test("a worker checks the name and the authority in its leader's certificate", async () => {
  await using cluster = await TestCluster.start()
  await cluster.add({ listeners: HTTPS, ...stores('', {}, 'connect.example') })
  const cases: [Settings, RegExp][] = [
    [stores(''), /^IO Error.*127\.0\.0\.1 is not in the cert/],
    [stores('', { 'ssl.endpoint.identification.algorithm': '' }), /not found/],
    [{ ...stores('listeners.https.'), 'ssl.endpoint.identification.algorithm': '' }, /^IO Error.*is not in the cert/],
    [
      stores('', { 'ssl.truststore.location': theirs.file('ca.pem'), 'ssl.endpoint.identification.algorithm': '' }),
      /^IO Error.*certificate/
    ]
  ]
  for (const [settings, message] of cases) {
    const follower = await cluster.add(settings)
    const response = await eventually(async () => {
      const { status, body } = await follower.request('DELETE', '/connectors/none')
      assert.notEqual(status, 409)
      return body
    })
    assert.match(response.message, message)
  }
})

test('ssl.client.auth decides which clients get a response', async () => {
  const expected = { none: [200, 200, 200], requested: [200, 200, 'refused'], required: [200, 'refused', 'refused'] }
  for (const [mode, outcomes] of Object.entries(expected)) {
    await using rest = await listening({ listeners: HTTPS, ...stores('', { 'ssl.client.auth': mode }) })
    assert.equal(await outcomeOf(rest.url.replace('https', 'http')), 'refused')
    assert.deepEqual(
      await Promise.all([known, anonymous, stranger].map((tls) => outcomeOf(rest.url, tls))),
      outcomes,
      mode
    )
  }
})

test("without a trust store the worker's own certificate is trusted, and the authorities of its chain are not", async () => {
  const file = join(folder, 'chain.pem')
  writeFileSync(file, `${readFileSync(ours.issue('127.0.0.1', ['127.0.0.1']))}${anonymous.ca[0]}`)
  const worker = {
    listeners: HTTPS,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': file,
    'ssl.client.auth': 'required'
  }
  await using rest = await listening(worker)
  assert.deepEqual(
    [await outcomeOf(rest.url, await rest.forwardingTls()), await outcomeOf(rest.url, known)],
    [200, 'refused']
  )
})

test('each listener answers with its own scheme, and HTTP is advertised unless the settings say otherwise', async () => {
  const worker = { listeners: `${HTTPS.toUpperCase()}, ${HTTP}`, ...stores('') }
  await using plain = await listening(worker)
  assert.equal(plain.url, plain.urls[1])
  plain.serve(async () => ({ status: 201, location: '/connectors/a' }))
  for (const url of plain.urls) assert.equal((await send(url, anonymous)).headers?.location, `${url}connectors/a`)
  await using secure = await listening({
    ...worker,
    'rest.advertised.listener': 'HTTPS',
    'rest.advertised.host.name': 'localhost'
  })
  assert.equal(secure.url, secure.urls[0].replace('127.0.0.1', 'localhost'))
})

test('admin.listeners moves /admin to listeners with their own stores, or turns it off', async () => {
  const paths = ['connectors', 'admin/loggers', '%61dmin/loggers', 'x/../admin/loggers']
  const outcomes = (url: string, tls?: TlsOptions) => Promise.all(paths.map((path) => outcomeOf(url + path, tls)))
  const own = stores('admin.listeners.https.', { 'ssl.client.auth': 'required' })
  await using apart = await listening({ listeners: HTTPS, 'admin.listeners': HTTPS, ...stores(''), ...own })
  assert.deepEqual(await outcomes(apart.urls[0]), [200, 404, 404, 404])
  assert.deepEqual(await outcomes(apart.urls[1], known), [404, 200, 200, 200])
  assert.equal(await outcomeOf(`${apart.urls[1]}admin/loggers`), 'refused')
  await using off = await listening({ listeners: HTTP, 'admin.listeners': '' })
  assert.deepEqual(await outcomes(off.url), [200, 404, 404, 404])
  await off.close()
  const address = off.url.slice(0, -1)
  await using shared = await listening({ listeners: address, 'admin.listeners': address })
  assert.deepEqual(await outcomes(shared.url), [200, 200, 200, 200])
})

test('wrong settings are refused with their names, and settings without an effect get a warning', async () => {
  const prefixed = (more: Settings): Settings => stores('listeners.https.', more)
  const mismatch = join(folder, 'mismatch.pem')
  writeFileSync(mismatch, `${anonymous.ca[0]}${known.key}`)
  const cases: [Settings, RegExp][] = [
    [{}, /listeners: .*no certificate: set listeners\.https\.ssl\.keystore\.location/],
    [{ ...stores(''), 'listeners.https.ssl.client.auth': 'required' }, /no certificate.*without the prefix/],
    [{ ...prefixed({}), 'admin.listeners': HTTPS }, /set admin\.listeners\.https\.ssl\.keystore\.location/],
    [
      prefixed({ 'ssl.keystore.location': join(folder, 'none') }),
      /listeners\.https\.ssl\.keystore\.location: .*ENOENT/
    ],
    [prefixed({ 'ssl.keystore.type': 'JKS' }), /listeners\.https\.ssl\.keystore\.password is missing/],
    [prefixed({ 'ssl.keystore.location': mismatch }), /private key does not belong/],
    [prefixed({ 'ssl.cipher.suites': 'TLS_NO_WITH_SUCH' }), /cipher/],
    [prefixed({ 'ssl.client.auth': 'true' }), /listeners\.https\.ssl\.client\.auth: String must be one of/],
    [{ listeners: HTTP, 'rest.advertised.listener': 'SSL' }, /rest\.advertised\.listener: String must be one of/],
    [{ listeners: HTTP, 'admin.listeners': 'http://127.0.0.1:70000' }, /configuration admin\.listeners/]
  ]
  for (const [settings, message] of cases)
    await assert.rejects(listening({ listeners: HTTPS, ...settings }), { name: 'ConfigException', message })
  const warnings = (settings: Settings): string => restWarnings({ listeners: HTTPS, ...settings }).join()
  assert.equal(warnings(prefixed({ 'ssl.client.auth': 'required' })), '')
  assert.throws(
    () => warnings({ ...prefixed({}), 'ssl.client.auth': 'required' }),
    /set listeners\.https\.ssl\.client\.auth/
  )
  assert.match(warnings({ listeners: HTTP, 'rest.advertised.listener': 'https' }), /listeners has no https/)
})

test('new connections get a renewed certificate, and a damaged store leaves the previous one in use', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  const keyStore = join(folder, 'renewed.pem')
  const install = (authority: CertificateFolder) =>
    writeFileSync(keyStore, readFileSync(authority.issue('127.0.0.1', ['127.0.0.1'])))
  install(ours)
  await using worker = await listening({
    listeners: HTTPS,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keyStore
  })
  const registry = await listenForConsole({ host: '127.0.0.1', port: 0, hasTls: true }, async () =>
    createConsoleServer({ answer: async () => ({ status: 200, headers: {}, body: '' }) }, readKeyStore(keyStore), {
      keyStore
    })
  )
  t.after(() => registry.close())
  const isSignedBy = async (authority: CertificateFolder) => {
    t.mock.timers.tick(5_000)
    const ca = readFileSync(authority.file('ca.pem'))
    const accepts = async (url: string) => {
      const socket = connect({ host: '127.0.0.1', port: Number(new URL(url).port), ca })
      return await once(socket, 'secureConnect')
        .then(
          () => true,
          () => false
        )
        .finally(() => socket.destroy())
    }
    return [await accepts(worker.urls[0]), await accepts(registry.url)]
  }
  assert.deepEqual(await isSignedBy(ours), [true, true])
  install(theirs)
  // A slow read of the store does not hold up a connection.
  for (let tries = 0; (await isSignedBy(theirs)).includes(false); tries++)
    assert.ok(tries < 30, 'the certificate is not renewed')
  writeFileSync(keyStore, 'half a file')
  assert.deepEqual(await isSignedBy(theirs), [true, true])
})
