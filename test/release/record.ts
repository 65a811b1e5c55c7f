// Records a release for release.test.ts: its public names, and log directories that it wrote, with their content. Run
// it in a checkout of the release, and commit the files in fixtures/<name>. The name is the version unless it is given:
//
//   node test/release/record.ts [NAME]
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { publicNames } from './names.ts'
import { fill, settings, stateOf } from './program.ts'

const root = join(import.meta.dirname, '../..')
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const folder = join(import.meta.dirname, 'fixtures', process.argv[2] ?? version)
mkdirSync(folder, { recursive: true })
const names = Object.entries(await publicNames()).map(([owner, list]) => [owner, [...new Set(list)].join(', ')])
writeFileSync(join(folder, 'names.json'), `${JSON.stringify(Object.fromEntries(names), null, 2)}\n`)
await recordDirectory('stopped', 'SIGTERM')
await recordDirectory('killed', 'SIGKILL')

async function recordDirectory(name: string, signal: NodeJS.Signals): Promise<void> {
  const data = mkdtempSync(join(tmpdir(), 'odradek-release-'))
  // Frequent snapshots leave a part of the metadata in a snapshot, and the rest in the log after it.
  const overrides = Object.entries({ ...settings, 'metadata.log.max.record.bytes.between.snapshots': 1500 })
  const args = [
    'start',
    '--data',
    data,
    '--port',
    '0',
    ...overrides.flatMap(([key, value]) => ['--override', `${key}=${value}`])
  ]
  const node = spawn(process.execPath, [join(root, 'packages/odradek/bin/odradek.mjs'), ...args], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  let output = ''
  while (!output.includes('Stop it with')) output += await once(node.stdout, 'data')
  node.stdout.resume()
  const kafka = new Kafka({ brokers: /bootstrap server +(\S+)/.exec(output)?.[1] })
  await fill(kafka)
  writeFileSync(join(folder, `${name}.json`), `${JSON.stringify(await stateOf(kafka), null, 2)}\n`)
  await kafka.close()
  node.kill(signal)
  await once(node, 'exit')
  execFileSync('tar', [
    '--format=ustar',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '-czf',
    join(folder, `${name}.tar.gz`),
    '-C',
    data,
    '.'
  ])
  rmSync(data, { recursive: true })
}
