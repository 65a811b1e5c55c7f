// Checks the OpenAPI description against the routes.
import assert from 'node:assert/strict'
import { Ajv } from 'ajv'
import { RECORD_FIELDS } from '../src/api/record-json.ts'
import { Instance, keys } from './instance.ts'
import { EVENTS, RECORDS, scenario } from './scenario.ts'

scenario(
  'each described route and parameter is served, and each response and event fits its schema',
  async (cluster) => {
    const http = new Instance(cluster, { 'token.key.app': keys.publicKey, 'allow.anonymous': true })
    const { paths, components } = (await http.ask('/api/openapi.json')).body
    const ajv = new Ajv({ strict: false })
    const requireFit = (schema: object, value: unknown) =>
      assert.ok(ajv.validate({ ...schema, components }, value), ajv.errorsText())

    const described = Object.entries<object>(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`)
    )
    assert.equal((await http.ask('/api')).body.message, `The routes below /api are ${described.join(', ')}`)
    assert.deepEqual(Object.keys(components.schemas.NewRecord.properties).sort(), RECORD_FIELDS.toSorted())

    const { post, get } = paths['/api/topics/{topic}/records']
    const call = async (operation: typeof get, path: string, status: number, sent?: object) => {
      if (sent !== undefined) requireFit(operation.requestBody.content['application/json'].schema, sent)
      const response = await http.ask(path, { body: sent && JSON.stringify(sent) })
      assert.equal(response.status, status)
      requireFit(
        operation.responses[status === 200 ? 200 : 'default'].content['application/json'].schema,
        response.body
      )
      return response.body
    }
    const { cursor } = await call(get, RECORDS, 200)
    await call(post, RECORDS, 200, { key: 'a', valueJson: [1], headers: { a: 'b' }, partition: 0, timestamp: 1 })
    await call(post, RECORDS, 200, {
      records: [{ keyBase64: '/w==', value: null, headers: [{ key: 'a', valueBase64: '/w==' }] }]
    })
    await call(post, RECORDS, 413, { records: [{ value: 'a' }, { value: 'x'.repeat(2 << 20) }] })
    await call(get, '/api/topics/absent/records', 404)
    await cluster.admin.deleteRecords([{ topic: 'news', partition: 0, beforeOffset: 1 }])
    await cluster.sleep(20_000)
    assert.equal(
      (await call(get, `${RECORDS}?cursor=${cursor}&waitMs=1&limit=9&isolation=read_committed`, 200)).events.length,
      3
    )

    const token = http.token('ann', [{ topic: 'news', verbs: ['read'] }], 2000)
    const text = await (await http.fetch(`${EVENTS}?cursor=${cursor}&token=${token}`)).text()
    const events = Array.from(text.matchAll(/^data: (.*)/gm), ([, data]) => JSON.parse(data))
    for (const event of events) requireFit(components.schemas.Event, event)
    assert.deepEqual(
      events.map(({ type }) => type),
      ['position', 'gap', 'record', 'record', 'end']
    )
  }
)
