import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serviceSettings } from '../../packages/plugins/zookeeper/src/settings.ts'
import { registrySettings } from '../../packages/programs/server/src/registry/standalone.ts'
import { restSettings } from '../../packages/services/rest-server/src/settings.ts'
import { readPages } from './pages.ts'

const guides = {
  'operate/deploy/zookeeper-settings': serviceSettings,
  'schemas/run schemas/security': registrySettings,
  'http/settings': restSettings
}

for (const [guide, { names }] of Object.entries(guides))
  test(`${guide} names every setting of its program`, () => {
    const text = readPages(...guide.split(' '))
    const missing = names.filter((name) => !text.includes(`\`${name}\``) && !text.includes(`\`${name}=`))
    assert.deepEqual(missing, [])
  })
