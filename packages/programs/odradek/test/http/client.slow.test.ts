// `odradek/http` as an application gets it: its size, its refusals, and its way through real sockets.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { build } from 'rolldown'
import { generateTokenKeys, KafkaHttp, signToken } from '../../src/http/index.ts'
import { startKafka } from '../../src/index.ts'

test('the client is smaller than 15 KB, and needs nothing of Node', async () => {
  const input = join(import.meta.dirname, '../../src/http/index.ts')
  const [{ code, imports }] = (await build({ input, platform: 'browser', write: false, output: { minify: true } }))
    .output
  assert.ok(code.length < 15_000, `${code.length} bytes`)
  assert.deepEqual([imports, code.match(/\b(Buffer|process)\b/g)], [[], null])
})

test('a browser with a signed token follows its own records', { timeout: 60_000 }, async () => {
  const { publicKey, privateKey } = await generateTokenKeys()
  await using server = await startKafka({ topics: ['news'], http: { 'token.key.app': publicKey } })
  const connect = (grant: { verbs: ['read' | 'send']; key?: string }) =>
    new KafkaHttp({
      url: server.httpUrl,
      token: () => signToken(privateKey, { subject: 'ann', allow: [{ topic: 'news', ...grant }] })
    })

  const values = ['€'.repeat(300_000), 'tea']
  const got: unknown[] = []
  for await (const event of connect({ verbs: ['read'], key: 'ann' }).follow('news')) {
    if (event.type === 'record' && got.push(event.value) === values.length) break
    if (event.type !== 'position' || got.length > 0) continue
    for (const value of values)
      await connect({ verbs: ['send'] }).sendBatch(
        'news',
        ['bob', 'ann'].values().map((key) => ({ key, value }))
      )
  }
  assert.deepEqual(got, values)
})

test('what would be dropped or changed on the way is refused before a request', async () => {
  const kafka = new KafkaHttp({ url: 'http://localhost', fetch: () => assert.fail('nothing is sent') })
  const records: object[] = [
    {},
    { value: { a: 1 } },
    { value: 'a', kye: 'a' },
    { value: 'a', partition: Number.NaN },
    { value: 'a', headers: new Map() }
  ]
  for (const record of records) await assert.rejects(kafka.send('news', record as { value: string }), TypeError)
  for (const key of [null, Uint8Array.of(1)] as unknown[])
    await assert.rejects(kafka.read('news', { key } as object), /must be strings/)
  await assert.rejects(kafka.send('../other', { value: 'a' }), TypeError)
  await assert.rejects(kafka.follow('news', { ['keys' as 'key']: 'ann' }).next(), /has no keys/)
})

test('a key that is a getter of a class is not dropped', async () => {
  class OwnRecords {
    get key() {
      return 'ann'
    }
  }
  const grant = Object.assign(new OwnRecords(), { topic: 'news', verbs: ['read'] } as const)
  const token = await signToken((await generateTokenKeys()).privateKey, { subject: 'ann', allow: [grant] })
  const { allow } = JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString())
  assert.deepEqual(allow, [{ topic: 'news', verbs: ['read'], key: 'ann' }])

  const echo = async (url: string) => Response.json({ code: 'ECHO', message: url }, { status: 400 })
  const kafka = new KafkaHttp({ url: 'http://localhost', fetch: echo })
  await assert.rejects(kafka.read('news', new OwnRecords()), /\?key=ann$/)
  await assert.rejects(kafka.follow('news', new OwnRecords()).next(), /\?key=ann$/)
})

test("another server's status 200 is not a success", async () => {
  for (const response of [new Response('<html>'), Response.json({ ok: true })]) {
    const kafka = new KafkaHttp({ url: 'http://localhost', fetch: async () => response })
    await assert.rejects(kafka.send('news', { value: 'a' }), { code: 'NO_RESPONSE' })
  }
})
