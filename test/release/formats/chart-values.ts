// The default values of the Helm chart. `helm upgrade --reuse-values` uses those of the installed release instead of
// the new chart's values.yaml.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../releases.ts'
import { createScratchFolder, type StoredFormat } from './format.ts'

const CHART = join(ROOT, 'deploy/helm/odradek')
/** An upgrade may also enable features, which gives their sections only some of their keys. */
const OVERRIDES = [
  'replicas=3',
  'console.enabled=true,http.enabled=true,sasl.secretName=admin,apply.secretName=users',
  'schemaRegistry.enabled=true,tls.secretName=tls,cores=2,metrics.enabled=false'
]

export const chartValues: StoredFormat = {
  name: 'chart-values',
  title: 'an upgrade with --reuse-values renders the same objects as one with a values file',

  async record(folder) {
    cpSync(join(CHART, 'values.yaml'), join(folder, 'values.yaml'))
  },

  async verify(folder, t) {
    if (process.env.CI !== 'true' && spawnSync('helm', ['version']).status !== 0) return t.skip('helm is not installed')

    const values = join(folder, 'values.yaml')
    using reused = createScratchFolder()
    cpSync(CHART, reused.path, { recursive: true })
    cpSync(values, join(reused.path, 'values.yaml'))
    for (const overrides of OVERRIDES)
      assert.equal(render(reused.path, '--set', overrides), render(CHART, '--values', values, '--set', overrides))

    // Helm removes a key that the user sets to null, and its default must not return.
    for (const key of ['podSecurityContext', 'podSecurityContext.runAsUser'])
      assert.doesNotMatch(render(CHART, '--values', values, '--set', `${key}=null`), /runAsUser: \d/)
  }
}

function render(...args: string[]): string {
  return execFileSync('helm', ['template', 'shop', '--is-upgrade', ...args], { encoding: 'utf8' })
}
