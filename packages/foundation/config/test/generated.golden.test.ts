import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { brokerDocs } from '../src/docs/broker.ts'
import { clientMetricsDocs, groupDocs, quotaDocs } from '../src/docs/group.ts'
import { topicDocs } from '../src/docs/topic.ts'
import {
  brokerConfigDefinitions,
  clientMetricsConfigDefinitions,
  groupConfigDefinitions,
  quotaConfigDefinitions,
  topicConfigDefinitions
} from '../src/index.ts'

const root = join(import.meta.dirname, '../../../..')

test('the generated tables are fresh', () => {
  const result = spawnSync(process.execPath, ['scripts/generate/configs.ts', '--check'], {
    cwd: root,
    encoding: 'utf8'
  })
  assert.equal(result.status, 0, result.stderr)
})

test('no documentation line belongs to an unknown setting', () => {
  const pairs: [Readonly<Record<string, string>>, ReadonlyMap<string, unknown>][] = [
    [brokerDocs, brokerConfigDefinitions],
    [topicDocs, topicConfigDefinitions],
    [groupDocs, groupConfigDefinitions],
    [clientMetricsDocs, clientMetricsConfigDefinitions],
    [quotaDocs, quotaConfigDefinitions]
  ]
  for (const [docs, definitions] of pairs) for (const name of Object.keys(docs)) assert.ok(definitions.has(name), name)
})
