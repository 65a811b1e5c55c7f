import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import {
  appendFileSync,
  cpSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { CertificateFolder } from '@odradek/server/certificates'
import { rotateCredentials, secureNode } from '@odradek/server/secure'
import { planStart } from '../../src/start-plan.ts'
import { runCommand } from '../support/run-command.ts'

const DAY_MS = 86_400_000

function createNode(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), 'odradek-rotation-'))
  t.after(() => rmSync(root, { recursive: true }))
  const data = join(root, 'data')
  const dir = `${data}-secure`
  const read = (name: string) => readFileSync(join(dir, name), 'utf8')
  const start = () => secureNode({ data, port: 9092, host: undefined })
  assert.deepEqual(start().warnings, [])
  return {
    dir,
    read,
    start,
    plan: (...args: string[]) => planStart(['--secure', '--data', data, ...args]),
    certificate: (name: string) => new X509Certificate(read(name)),
    snapshot: () => ['ca.pem', 'ca.key', 'admin.properties', 'server.properties'].map(read),
    rotate: (step: 'add' | 'switch' | 'retire', only?: 'ca' | 'password') =>
      rotateCredentials(new CertificateFolder(dir), step, only)
  }
}

test('in each of two rotations, a repeated step changes nothing and a skipped step is an error', (t) => {
  const node = createNode(t)
  const foreign = createNode(t).read('ca.pem')
  appendFileSync(join(node.dir, 'ca.pem'), foreign)
  const rows = [
    ['add', 'retire', 3],
    ['switch', 'add', 3],
    ['retire', 'switch', 2]
  ] as const

  for (const [step, forbidden, trustedCount] of [...rows, ...rows]) {
    node.rotate(step)
    node.start()
    const before = node.snapshot()
    node.rotate(step)
    assert.throws(() => node.rotate(forbidden), { reason: 'ROTATION_OUT_OF_ORDER' })
    assert.deepEqual(node.start().warnings, [])
    assert.deepEqual(node.snapshot(), before)
    assert.equal(node.read('ca.pem').match(/BEGIN/g)?.length, trustedCount)
    assert.equal(node.read('ca.key').match(/BEGIN/g)?.length, trustedCount - 1)
  }
  assert.ok(node.read('ca.pem').includes(foreign))
  if (process.platform !== 'win32') assert.equal(statSync(join(node.dir, 'admin.passwords')).mode & 0o077, 0)
})

test('an authority is not retired while a certificate in the directory needs it', (t) => {
  const node = createNode(t)
  node.rotate('add')
  node.rotate('switch')
  const passwords = node.read('admin.passwords')
  assert.throws(() => node.rotate('retire'), { reason: 'AUTHORITY_IN_USE', details: { files: ['broker.pem'] } })
  assert.equal(node.read('admin.passwords'), passwords)
})

test('--only leaves the other credential unchanged', async (t) => {
  const node = createNode(t)
  for (const [only, changed, kept] of [
    ['password', 'admin.properties', 'ca.pem'],
    ['ca', 'ca.pem', 'admin.properties']
  ]) {
    const before = [changed, kept].map(node.read)
    for (const step of ['add', 'switch', 'retire']) {
      const { code, text } = await runCommand(['certs', 'rotate', step, '--dir', node.dir, '--only', only])
      assert.equal(code, 0, text)
      node.start()
    }
    assert.notEqual(node.read(changed), before[0])
    assert.equal(node.read(kept), before[1])
  }
})

test('a node certificate does not outlive its authority', (t) => {
  const node = createNode(t)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 822 * DAY_MS })
  node.start()
  assert.equal(node.certificate('broker.pem').validTo, node.certificate('ca.pem').validTo)
})

test('nodes that restart after their authority has expired print a warning, and still trust each other', async (t) => {
  const [first, second] = [createNode(t), createNode(t)]
  cpSync(first.dir, second.dir, { recursive: true })
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 826 * DAY_MS })
  for (const node of [first, second]) assert.match((await node.plan()).warnings.join(), /authority expired/)

  const [broker, authority] = [first.certificate('broker.pem'), second.certificate('ca.pem')]
  assert.ok(broker.checkIssued(authority) && broker.verify(authority.publicKey))
  assert.ok(Date.parse(broker.validTo) > Date.now())
  assert.deepEqual(first.start().warnings, [])
})

test('a node starts without ca.key for as long as its certificate is valid', async (t) => {
  const node = createNode(t)
  const before = ['ca.pem', 'broker.pem'].map(node.read)
  const startMember = () => node.plan('--join', 'localhost:9092')
  rmSync(join(node.dir, 'ca.key'))
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 822 * DAY_MS })
  await startMember()
  assert.deepEqual(node.start().warnings, [])
  assert.deepEqual(['ca.pem', 'broker.pem'].map(node.read), before)

  const folder = new CertificateFolder(node.dir, { isShared: true, allowOfflineKey: true })
  assert.throws(() => folder.issue('broker', ['other.example']), { reason: 'AUTHORITY_KEY_MISSING' })
  assert.throws(() => folder.rotateAuthority('add'), { reason: 'AUTHORITY_KEY_MISSING' })
  t.mock.timers.tick(4 * DAY_MS)
  await assert.rejects(startMember(), { reason: 'AUTHORITY_KEY_MISSING' })
})

test('without ca.key and a trusted certificate, a cluster member fails and a single node warns', async (t) => {
  const node = createNode(t)
  const authority = node.read('ca.pem')
  rmSync(join(node.dir, 'ca.key'))
  cpSync(join(createNode(t).dir, 'broker.pem'), join(node.dir, 'broker.pem'))
  await assert.rejects(node.plan('--join', 'localhost:9092'), { reason: 'AUTHORITY_KEY_MISSING' })
  assert.equal(node.read('ca.pem'), authority)
  assert.match((await node.plan()).warnings.join(), /new certificate authority/)
})

test('a startup never writes the only copy of the password in place', (t) => {
  const node = createNode(t)
  const path = join(node.dir, 'admin.properties')
  const [written, { ino }] = [node.read('admin.properties'), statSync(path)]
  node.start()
  assert.equal(statSync(path).ino, ino)

  appendFileSync(path, '# edited\n')
  linkSync(path, join(node.dir, 'before'))
  node.start()
  assert.deepEqual([node.read('before'), node.read('admin.properties')], [`${written}# edited\n`, written])
})

test('files with a secret are private, even if a crash has left a readable temporary file', (t) => {
  const node = createNode(t)
  const names = ['admin.properties', 'server.properties', 'broker.pem']
  for (const name of names) {
    rmSync(join(node.dir, name))
    writeFileSync(join(node.dir, `${name}.tmp`), '', { mode: 0o644 })
  }
  node.start()
  for (const name of names) assert.equal(statSync(join(node.dir, name)).mode & 0o777, 0o600, name)
})

test('a password that cannot be saved reaches no other file, and a replaced one is reported', (t) => {
  const node = createNode(t)
  const before = node.read('server.properties')
  writeFileSync(join(node.dir, 'admin.properties'), '')
  mkdirSync(join(node.dir, 'admin.properties.tmp'))
  assert.throws(node.start)
  assert.equal(node.read('server.properties'), before)

  rmSync(join(node.dir, 'admin.properties.tmp'), { recursive: true })
  assert.match(node.start().warnings.join(), /new admin password/)
  assert.deepEqual(node.start().warnings, [])
})
