// The committed tables and schemas against the facts and the tables of Apache Kafka.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { openGoldens } from '@odradek/testkit'
import { apiKeys, requestHeaderVersion, responseHeaderVersion } from '../src/api-keys.ts'
import { errorTable } from '../src/errors.ts'
import { featureDefinitions, metadataVersions } from '../src/features.ts'

function isFresh(script: string): void {
  const path = join(import.meta.dirname, '../../../../scripts', script)
  const { status, stderr } = spawnSync(process.execPath, [path, '--check'], { encoding: 'utf8' })
  assert.equal(status, 0, stderr)
}

test('the generated messages are up to date', () => isFresh('generate/messages.ts'))

test('the generated tables are up to date', () => isFresh('generate/tables.ts'))

interface Tables {
  errors: {
    code: number
    name: string
    exception: string | null
    message: string
    retriable: boolean
    refreshesMetadata: boolean
  }[]
  apiKeys: {
    id: number
    name: string
    apiName: string
    oldest: number
    latestIncludingUnstable: number
    clusterAction: boolean
    forwardable: boolean
    onBroker: boolean
    onController: boolean
    requestHeaderVersions?: number[]
    responseHeaderVersions?: number[]
  }[]
  metadataVersions: { version: string; featureLevel: number; isLatestProduction: boolean }[]
  features: {
    name: string
    latestProduction: number
    latestTesting: number
    levels: { level: number; bootstrapMetadataVersion: string; dependencies: Record<string, number> }[]
  }[]
}

/** What Kafka 4.4 adds to the tables, which were recorded from 4.3.1. */
const added = {
  errors: ['GROUP_DELETION_FAILED', 'STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED', 'CONTROLLER_ID_NOT_REGISTERED'],
  oneVersion: ['ApiVersions', 'DeleteGroups', 'TxnOffsetCommit', 'StreamsGroupHeartbeat', 'StreamsGroupDescribe'],
  metadataVersions: [
    ['4.4-IV1', 32],
    ['4.4-IV2', 33],
    ['4.5-IV0', 34]
  ],
  shareVersion: { level: 2, bootstrapMetadataVersion: '4.4-IV0', dependencies: {} }
}

test('errors, APIs with their header versions and features match Apache Kafka', () => {
  const tables = openGoldens().json<Tables>('tables.json')
  assert.deepEqual(
    errorTable.slice(tables.errors.length).map(({ name }) => name),
    added.errors
  )
  for (const [index, golden] of tables.errors.entries()) assert.deepEqual(errorTable[index], golden)
  for (const golden of tables.apiKeys) {
    const api = apiKeys.get(golden.id)
    if (api === undefined) {
      assert.ok(!golden.onBroker && !golden.onController, golden.name)
      continue
    }
    assert.deepEqual(
      [api.name, api.enumName, api.clusterAction, api.forwardable],
      [golden.apiName, golden.name, golden.clusterAction, golden.forwardable]
    )
    const max = api.max - Number(added.oneVersion.includes(api.name))
    assert.deepEqual([api.min, max], [golden.oldest, golden.latestIncludingUnstable], golden.name)
    assert.deepEqual(
      [api.listeners.includes('broker'), api.listeners.includes('controller')],
      [golden.onBroker, golden.onController],
      golden.name
    )
    const versions = Array.from({ length: max - api.min + 1 }, (_, index) => api.min + index)
    assert.deepEqual(
      versions.map((version) => requestHeaderVersion(api, version)),
      golden.requestHeaderVersions,
      golden.name
    )
    assert.deepEqual(
      versions.map((version) => responseHeaderVersion(api, version)),
      golden.responseHeaderVersions,
      golden.name
    )
  }
  assert.deepEqual(
    metadataVersions.map(({ name, level }) => [name, level]),
    [...tables.metadataVersions.map((row) => [row.version, row.featureLevel]), ...added.metadataVersions]
  )
  for (const feature of featureDefinitions) {
    const golden: Tables['features'][number] | undefined = tables.features.find((row) => row.name === feature.name)
    assert.ok(golden !== undefined, feature.name)
    if (feature.name === 'share.version')
      Object.assign(golden, { latestProduction: 2, latestTesting: 2, levels: [...golden.levels, added.shareVersion] })
    assert.deepEqual([feature.latestProduction, feature.latestTesting], [golden.latestProduction, golden.latestTesting])
    for (const { level, bootstrapMetadataVersion, dependencies } of feature.levels) {
      assert.deepEqual(
        { level, bootstrapMetadataVersion, dependencies },
        golden.levels.find((row) => row.level === level)
      )
    }
  }
})
