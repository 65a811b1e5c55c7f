// The schema registry's topic: schemas that were stored with and without `match.confluent`, and configs with the header
// that marks them as this registry's.
import assert from 'node:assert/strict'
import type { StartKafkaOptions } from 'odradek'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const MODES = { own: {}, confluent: { 'odradek.schema.registry.match.confluent': true } }

/** Each mode gets other schemas, because a registry would reuse the id and text of an equal one. */
const createSchemas = (name: string) => ({
  AVRO: `{"type":"record","name":"${name}","z":1,"a":2,"fields":[{"name":"total","type":"double","default":0}]}`,
  JSON: `{"title":"${name}","type":"object","properties":{"total":{"type":"number","default":1.0}}}`,
  PROTOBUF: `syntax = "proto3"; message ${name} { map<string, int32> items = 2; string id = 1 [json_name = "id"]; }`
})

export const schemas = archived({
  name: 'schemas',
  title: 'schemas keep their ids, GUIDs and texts, and a copy of the topic is not mistaken for a migration',

  async record() {
    for (const [mode, config] of Object.entries(MODES)) {
      await using node = await startRegistry({ dataDir: 'data', config })
      writeJson(`${mode}.json`, await registerAll(node, mode))
      if (mode !== 'own') continue
      await call(node, 'PUT /config', { compatibility: 'FULL' })
      await call(node, 'PUT /config/other', { normalize: true })
    }
  },

  async verify() {
    for (const config of Object.values(MODES)) {
      await using node = await startRegistry({ dataDir: 'data', config })
      for (const mode of Object.keys(MODES)) assert.deepEqual(await registerAll(node, mode), readJson(`${mode}.json`))
    }

    await copyWithoutTransactions()
    const warnings: string[] = []
    const logger: StartKafkaOptions['logger'] = {
      isEnabled: (level) => level === 'WARN',
      log: (level, _, message) => void (level === 'WARN' && warnings.push(message))
    }
    await using copy = await startRegistry({ dataDir: 'copy', logger })
    assert.deepEqual(await registerAll(copy, 'own'), readJson('own.json'))
    assert.deepEqual(
      warnings.filter((message) => message.includes('match.confluent')),
      []
    )
  }
})

const startRegistry = (options: StartKafkaOptions) => startNode({ ...options, schemaRegistry: true })

/** Returns the latest version of each subject. */
async function registerAll(node: TestNode, mode: string): Promise<unknown[]> {
  const versions = []
  for (const [schemaType, schema] of Object.entries(createSchemas(mode))) {
    const path = `/subjects/${mode}-${schemaType}/versions`
    await call(node, `POST ${path}`, { schemaType, schema })
    const { id, guid, version, schema: text } = await call(node, `GET ${path}/latest`)
    versions.push({ id, guid, version, text })
  }
  return versions
}

/** A restore and a mirror write the topic in this way. */
async function copyWithoutTransactions(): Promise<void> {
  await using source = await startNode({ dataDir: 'data' })
  const topics = [{ name: '_schemas', config: { 'cleanup.policy': 'compact' } }]
  await using target = await startNode({ dataDir: 'copy', topics })
  for (const { key, value, headers } of await source.read('_schemas'))
    await target.producer.send('_schemas', { key, value, headers })
}

async function call({ broker }: TestNode, request: string, body?: object): Promise<Record<string, unknown>> {
  const [method, path] = request.split(' ')
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(broker.schemaRegistryUrl + path, { method, headers, body: JSON.stringify(body) })
  const text = await response.text()
  assert.ok(response.ok, `${request}: ${text}`)
  return JSON.parse(text)
}
