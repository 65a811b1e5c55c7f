// The schema registry's topic: schemas that were stored with and without `match.confluent`, and configs with the header
// that marks them as this registry's.
import assert from 'node:assert/strict'
import { Registry } from '@odradek/registry-server'
import { createNodeWorld } from '@odradek/world/node'
import type { ConsumerRecord } from 'odradek'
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
      await using node = await startNode({ dataDir: 'data', config, schemaRegistry: true })
      writeJson(`${mode}.json`, await registerAll(node, mode))
      if (mode !== 'own') continue
      await call(node, 'PUT /config', { compatibility: 'FULL' })
      await call(node, 'PUT /config/other', { normalize: true })
    }
  },

  async verify() {
    for (const config of Object.values(MODES)) {
      await using node = await startNode({ dataDir: 'data', config, schemaRegistry: true })
      for (const mode of Object.keys(MODES)) assert.deepEqual(await registerAll(node, mode), readJson(`${mode}.json`))
    }

    await using source = await startNode({ dataDir: 'data' })
    const records = await source.read('_schemas')
    assert.deepEqual(await loadCopy(records), [])
    const [warning] = await loadCopy(records.map(({ key, value }) => ({ key, value, headers: [] })))
    assert.match(warning, /other \(now FULL\)/)
  }
})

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

/** Copies the records without transactions, as a restore or a mirror does. Returns the warnings of a registry there. */
async function loadCopy(records: readonly Pick<ConsumerRecord, 'key' | 'value' | 'headers'>[]): Promise<string[]> {
  await using node = await startNode({ topics: [{ name: '_schemas', config: { 'cleanup.policy': 'compact' } }] })
  for (const { key, value, headers } of records) await node.producer.send('_schemas', { key, value, headers })

  const warnings: string[] = []
  const log = (level: string, _: string, message: string) => void (level === 'WARN' && warnings.push(message))
  const world = createNodeWorld({ logger: { isEnabled: () => true, log } })
  const registry = new Registry({ kafka: node.kafka, world })
  await registry.load().finally(() => registry.close())
  return warnings
}

async function call({ broker }: TestNode, request: string, body?: object): Promise<Record<string, unknown>> {
  const [method, path] = request.split(' ')
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(broker.schemaRegistryUrl + path, { method, headers, body: JSON.stringify(body) })
  const text = await response.text()
  assert.ok(response.ok, `${request}: ${text}`)
  return JSON.parse(text)
}
