import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { main } from '../../src/commands/connect-plugin-path.ts'
import { withHelpOutline } from '../support/help-outline.ts'

async function run(cwd: string, ...argv: string[]) {
  const out: (string | Uint8Array)[] = []
  const err: string[] = []
  const io = {
    out: (data: string | Uint8Array) => void out.push(data),
    err: (text: string) => void err.push(text),
    drained: async () => true,
    input: (async function* () {})(),
    signal: new AbortController().signal,
    cwd
  }
  const code = await main(argv, io)
  return { code, out: out.join(''), err: err.join('') }
}

test('connectors are listed with their locations, including those that fail to load', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-plugins-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const pack = (name: string, code: string, mark = {}) => {
    mkdirSync(join(folder, 'node_modules', name), { recursive: true })
    writeFileSync(
      join(folder, 'node_modules', name, 'package.json'),
      JSON.stringify({ name, main: 'index.mjs', ...mark })
    )
    writeFileSync(join(folder, 'node_modules', name, 'index.mjs'), code)
  }
  const clock = `export default { type: 'source', name: 'clock', aliases: ['Clock'], version: '1.2', read() {} }`
  pack('clock', clock, { odradek: 'connector' })
  pack('broken', 'throw new Error("no database driver")', { odradek: 'connector' })
  pack('other', clock)
  writeFileSync(join(folder, 'java.jar'), '')
  const { code, out, err } = await run(folder, 'list', '--plugin-path', folder)
  assert.equal(code, 0)
  const [head, ...rows] = out.split('\n')
  assert.match(
    head,
    /^pluginName\tfirstAlias\tsecondAlias\tpluginVersion\tpluginType\tisLoadable\thasManifest\tpluginLocation$/
  )
  assert.ok(
    rows.includes(`clock\tClock\tN/A\t1.2\tsource\ttrue\ttrue\t${join(folder, 'node_modules/clock/index.mjs')}`)
  )
  assert.match(out, /Total plugins: +\t2\nLoadable plugins: +\t1\n/)
  assert.match(err, /no database driver/)
  assert.match(err, /1 jar/)
  writeFileSync(join(folder, 'worker.properties'), `plugin.path=${folder}`)
  const synced = await run(folder, 'sync-manifests', '--worker-config', 'worker.properties', '--dry-run')
  assert.equal(
    synced.out,
    'Dry run started: No changes will be committed.\nScanning for plugins...\nNo changes required.\n'
  )
})

test('usage, options and errors are those of Apache Kafka', async () => {
  const usage = 'usage: connect-plugin-path [-h] {list,sync-manifests} ...\nconnect-plugin-path: error: '
  assert.deepEqual(await run('/', 'list'), {
    code: 1,
    out: '',
    err: `${usage}Must specify at least one --plugin-location, --\nplugin-path, or --worker-config\n`
  })
  assert.deepEqual(await run('/'), { code: 1, out: '', err: `${usage}too few arguments\n` })
  assert.deepEqual(await run('/', 'list', '--plugin-path', ''), {
    code: 2,
    out: '',
    err: "'--plugin-path' must not be empty.\n"
  })
  assert.deepEqual(await run('/', 'list', '--plugin-location', '/nope/at/all'), {
    code: 2,
    out: '',
    err: 'Specified location /nope/at/all does not exist\n'
  })
  const help = async (...args: string[]) =>
    withHelpOutline(args, { stdout: (await run('/', ...args)).out, stderr: '' }).stdout
  assert.equal(await help('-h'), 'usage: connect-plugin-path [-h] {list,sync-manifests} ...\n-h, --help\n')
  assert.equal(
    await help('list', '-h'),
    `usage: connect-plugin-path list [-h] [--plugin-location PLUGIN_LOCATION]
                           [--plugin-path PLUGIN_PATH]
                           [--worker-config WORKER_CONFIG]
-h, --help
--plugin-location PLUGIN_LOCATION
--plugin-path PLUGIN_PATH
--worker-config WORKER_CONFIG
`
  )
})
