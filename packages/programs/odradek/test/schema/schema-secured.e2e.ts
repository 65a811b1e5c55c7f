// The registry, the checks of records, the commands and the console of `odradek start --secure`.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { parseProperties } from '@odradek/config'
import { SchemaRegistry } from '@odradek/schema-registry'
import { eventually } from '@odradek/testkit'
import { freePort } from '@odradek/testkit/ports'
import { createNodeWorld } from '@odradek/world/node'

const odradek = join(import.meta.dirname, '../../bin/odradek.mjs')
const cwd = mkdtempSync(join(tmpdir(), 'odradek-schema-'))
const adminFile = join(cwd, 'data-secure/admin.properties')
let child: ChildProcess
let kafka: Kafka
let brokers: string
let url: string
let consoleUrl: string

before(async () => {
  const listeners = ['console', 'schema.registry'].flatMap((name) => [
    '--override',
    `odradek.${name}.listener=127.0.0.1:0`
  ])
  const args = [odradek, 'start', '--secure', '--data', 'data', '--port', String(await freePort()), ...listeners]
  child = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  ;[brokers, consoleUrl, url] = await new Promise<string[]>((resolve, reject) => {
    let output = ''
    child.once('exit', () => reject(new Error(output)))
    child.stdout?.on('data', (chunk) => {
      output += chunk
      const match = /bootstrap server +(\S+).*console +(\S+).*schema registry +(\S+) /s.exec(output)
      if (match !== null) resolve(match.slice(1))
    })
  })
  const settings = [...parseProperties(readFileSync(adminFile))]
  kafka = new Kafka({ brokers, ...Object.fromEntries(settings) })
})
after(async () => {
  await kafka?.close()
  if (child.exitCode === null && child.kill()) await once(child, 'exit')
  rmSync(cwd, { recursive: true })
})

function run(line: string, input = ''): string {
  const args = [
    odradek,
    ...line.split(' '),
    '-b',
    brokers,
    '--command-config',
    adminFile,
    '-X',
    `schema.registry.url=${url}`,
    '-X',
    'basic.auth.credentials.source=SASL_INHERIT'
  ]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, input })
  return `${status} ${stdout}${stderr}`.trim()
}

test('commands encode and decode, and the broker refuses what does not fit', { timeout: 180_000 }, async () => {
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'note', type: ['null', 'string'], default: null }
  ]
  for (const count of [1, 2]) {
    writeFileSync(
      join(cwd, 'o.avsc'),
      JSON.stringify({ type: 'record', name: 'Order', fields: fields.slice(0, count) })
    )
    assert.equal(run('schema register orders-value o.avsc'), `0 ${count}`)
  }
  assert.match(run('schema compare orders-value'), /^0 --- version 1.*"id", "type": "long"},\n\+ +{"name": "note"/s)
  await kafka.admin().createTopics([{ name: 'orders', configs: { 'odradek.value.schema.validation': 'decode' } }])
  assert.equal(run('produce orders --encode value -z zstd', '{"id":9007199254740993}\n{"id":2,"note":"n"}\n'), '0')
  assert.match(run('produce orders', 'text\n'), /^1 .*The value has no schema id/)
  assert.match(run('produce orders', '\0\0\0\0\x02\x02\n'), /^1 .*does not decode by its schema 2/)
  assert.equal(
    run('consume orders --decode value --from-beginning -e -o value'),
    '0 {"id":"9007199254740993","note":null}\n{"id":2,"note":"n"}'
  )
})

test('the registry and the console have the users and the ACLs of the broker', { timeout: 180_000 }, async () => {
  const admin = kafka.admin()
  const tls = { ca: readFileSync(join(cwd, 'data-secure/ca.pem')) }
  const as = (password: string) => new SchemaRegistry({ url, tls, auth: { username: 'ann', password } })
  await admin.alterUserScramCredentials([{ user: 'ann', mechanism: 'SCRAM-SHA-512', upsert: { password: 'right' } }])
  const ann = as('right')
  await eventually(async () => assert.deepEqual(await ann.subjects(), []))
  await assert.rejects(new SchemaRegistry({ url, tls }).register('a', { schema: 'no schema' }), { status: 401 })
  const wrong = Array.from({ length: 10 }, (_, count) =>
    assert.rejects(as(`wrong ${count}`).subjects(), { status: 401 })
  )
  await assert.rejects(ann.getById(1), { errorCode: 40301 })
  await Promise.all(wrong)
  const acl = { resourceType: 'TOPIC', resourceName: 'ord', patternType: 'PREFIXED', principal: 'User:ann' } as const
  await admin.createAcls([
    { ...acl, operation: 'READ' },
    { ...acl, operation: 'WRITE', host: '192.0.2.1' }
  ])
  await eventually(async () => assert.equal((await ann.getLatest('orders-value')).id, 2))
  await assert.rejects(ann.register('orders-key', { schema: '"int"' }), { errorCode: 40301 })
  const page = async (path: string) => {
    const headers = { authorization: `Basic ${btoa('ann:right')}` }
    const request = { url: consoleUrl + path, method: 'GET', headers, timeoutMs: 60_000, bodyBytesMax: 1e6 } as const
    return String((await createNodeWorld().network.request(request)).body)
  }
  await eventually(async () =>
    assert.match(
      await page('/schemas/orders-value'),
      /<ins>\+ +{<i class="name">&quot;name&quot;<\/i>: <i class="string">&quot;note/
    )
  )
  await eventually(async () => assert.match(await page('/api/topics/orders/records'), /Avro, schema 2/))
  await admin.deleteAcls([acl])
  await eventually(async () => assert.match(await page('/schemas'), /has no subjects/))
})
