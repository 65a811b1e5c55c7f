import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { serviceSettings } from '../../packages/plugins/zookeeper/src/settings.ts'
import { registrySettings } from '../../packages/programs/server/src/registry/standalone.ts'
import { restSettings } from '../../packages/services/rest-server/src/settings.ts'

const guides = {
  'reference/zookeeper.md': serviceSettings,
  'reference/schema-registry.md': registrySettings,
  'reference/http.md': restSettings
}

for (const [guide, { names }] of Object.entries(guides))
  test(`${guide} names every setting of its program`, () => {
    const text = readFileSync(join(import.meta.dirname, '../../docs', guide), 'utf8')
    const missing = names.filter((name) => !text.includes(`\`${name}\``) && !text.includes(`\`${name}=`))
    assert.deepEqual(missing, [])
  })
