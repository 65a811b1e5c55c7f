import assert from 'node:assert/strict'
import { test } from 'node:test'
import { analyzeModule, collectPublicTest } from './selection.ts'

const NAMES = { odradek: 'Kafka, json', '@odradek/client': 'Kafka, json' }
const analyze = (source: string) => analyzeModule({ file: 'packages/client/test/a.test.ts', source }, NAMES)

const IS_PUBLIC = {
  "import { Kafka } from '@odradek/client'": true,
  "import {\n  json as parse,\n  type Cluster\n} from '../src/serdes.ts'": true,
  "import type { Cluster } from '../src/cluster.ts'": true,
  "import { withCluster } from '@odradek/testkit/cluster'": true,
  "import { BrokerServer } from '@odradek/broker'": true,
  "import { BrokerServer, Purgatory } from '@odradek/broker'": false,
  "import { Cluster, Kafka } from '../src/kafka.ts'": false,
  "import { json } from '@odradek/backup'": false,
  "import * as all from '../src/kafka.ts'": false,
  "export { Cluster } from '../src/cluster.ts'": false,
  "const all = await import('../src/kafka.ts')": false
}

test('an import is public if it has only public names, types or the harness', () => {
  for (const [source, isPublic] of Object.entries(IS_PUBLIC))
    assert.equal(analyze(source).privateImports.length === 0, isPublic, source)
})

test('a public name is imported from its entry point', () => {
  assert.equal(analyze("import { Kafka } from '../src/kafka.ts'").source, "import { Kafka } from 'odradek'")
})

test('a private import of a support file disqualifies the test', () => {
  const collect = (support: string) =>
    collectPublicTest('a', (file) => analyze(file === 'a' ? "import './support.ts'" : support))

  assert.equal(collect("import { Kafka } from 'odradek'")?.size, 2)
  assert.equal(collect("import { Cluster } from '../src/cluster.ts'"), undefined)
})
