import assert from 'node:assert/strict'
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { findCircles, findImportCircles } from '../../scripts/check/circles.ts'
import {
  BROKER_FOLDERS,
  findViolations,
  importsOf,
  mayImport,
  PARTS,
  violationsOf
} from '../../scripts/check/layers.ts'
import { packageFolders } from '../../scripts/packages.mjs'

const root = join(import.meta.dirname, '../..')

test('imports point down the layers, stay inside their package and use its index only', () => {
  assert.deepEqual(findViolations(root), [])
})

const partOf = (name: string) => packageFolders[name].split('/')[1]

test('the table has every package, and its arrows point to earlier packages of the same or an earlier part', () => {
  const names = Object.keys(mayImport)
  assert.deepEqual([...names, 'testkit'].sort(), Object.keys(packageFolders).sort())
  assert.deepEqual([...new Set(names.map(partOf))], PARTS)
  for (const [name, targets] of Object.entries(mayImport)) {
    for (const target of targets) {
      assert.ok(names.indexOf(target) < names.indexOf(name), `${name} → ${target}`)
      assert.ok(PARTS.indexOf(partOf(target)) <= PARTS.indexOf(partOf(name)), `${name} → ${target}`)
    }
  }
})

interface Manifest {
  readonly dependencies?: Readonly<Record<string, string>>
  readonly optionalDependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
}

/** The packages that the sources in `folder` import, and that `manifest` does not declare. */
function findUndeclared(folder: string, manifest: Manifest): string[] {
  const declared = {
    ...manifest.dependencies,
    ...manifest.optionalDependencies,
    ...manifest.peerDependencies,
    [`@odradek/${basename(folder)}`]: ''
  }
  const imported = globSync('src/**/*.ts', { cwd: folder }).flatMap((file) =>
    importsOf(readFileSync(join(folder, file), 'utf8'))
  )
  const packages = new Set(imported.flatMap((specifier) => /^(?:@[^/]+\/)?[a-z][^/:]*(?=\/|$)/.exec(specifier) ?? []))
  return [...packages].filter((name) => !(name in declared))
}

test('a package declares the packages that its sources import', () => {
  for (const path of Object.values(packageFolders)) {
    const folder = join(root, path)
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    assert.deepEqual(findUndeclared(folder, manifest), [], `${path}/package.json does not declare them`)
  }
})

test('a removed declaration is reported, of a package of the repository and of npm', () => {
  const folder = join(root, 'packages/node/coordinator')
  const { dependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  for (const name of ['@odradek/metadata', 're2js']) {
    const { [name]: removed, ...others } = dependencies
    assert.ok(removed !== undefined)
    assert.deepEqual(findUndeclared(folder, { dependencies: others }), [name])
  }
})

const architecture = readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8')

test('ARCHITECTURE.md shows every package in its part', () => {
  const shown = [...architecture.matchAll(/^\| `(\w+)` \|.*\|(.*)\|$/gm)].flatMap(([, part, cell]) =>
    Array.from(cell.matchAll(/`(.+?)`/g), ([, name]) => `packages/${part}/${name}`)
  )
  assert.deepEqual(shown.sort(), Object.values(packageFolders).sort())
})

test('the source files that ARCHITECTURE.md names exist', () => {
  const files = architecture.match(/(?<=`)\w+\/[\w-]+\/src\/[\w/-]+\.ts/g) ?? []
  assert.ok(files.length > 10)
  for (const file of files) assert.ok(existsSync(join(root, 'packages', file)), file)
})

const entriesOf = (name: string) => (name === '@odradek/world' ? ['.', './node'] : ['.'])
const wrong = (file: string, text: string) => violationsOf(file, text, entriesOf).length

test('the import reader sees each kind of violation', () => {
  assert.equal(wrong('packages/node/storage/src/log.ts', "import type { X } from '@odradek/broker'"), 1)
  assert.equal(wrong('packages/node/storage/src/log.ts', "import {\n  a,\n  b\n} from '@odradek/testkit'\n"), 1)
  assert.equal(wrong('packages/node/storage/src/log.ts', "import { a } from '@odradek/protocol/src/codec.ts'"), 1)
  assert.equal(wrong('packages/node/storage/src/log.ts', "import { a } from '../../protocol/src/codec.ts'"), 1)
  assert.equal(wrong('packages/node/storage/src/log/a.ts', "export { a } from '../index.ts'"), 1)
  assert.equal(wrong('packages/node/storage/src/log.ts', "const fs = await import('node:fs')"), 1)
  assert.equal(wrong('packages/node/storage/src/log.ts', 'const now = Date.now()'), 1)
  assert.equal(wrong('packages/node/storage/test/log.test.ts', "import { a } from '../../protocol/src/codec.ts'"), 1)
})

test('the import reader accepts valid imports', () => {
  assert.equal(
    wrong(
      'packages/node/storage/src/log.ts',
      "import { a } from '@odradek/base'\nimport { b } from '@odradek/world'\nimport './c.ts'"
    ),
    0
  )
  assert.equal(
    wrong('packages/foundation/world/src/node/disk.ts', "import { open } from 'node:fs/promises'\nDate.now()"),
    0
  )
  assert.equal(
    wrong(
      'packages/node/storage/src/log.ts',
      "// Date.now() and import x from '@odradek/broker'\nimport { zstdCompressSync } from 'node:zlib'"
    ),
    0
  )
  assert.equal(
    wrong(
      'packages/node/storage/test/log.test.ts',
      "import { a } from '@odradek/testkit'\nimport { b } from '../src/index.ts'\nimport fs from 'node:fs'"
    ),
    0
  )
})

test("a package's tests may import the simulated clusters, and only a plug-in's integration tests the rest of test/", () => {
  const importOf = (path: string) => `import { a } from '../../../../${path}'`
  assert.equal(wrong('packages/services/backup/test/a.sim.ts', importOf('test/cluster/sim-cluster.ts')), 0)
  assert.equal(wrong('packages/services/backup/test/a.sim.ts', importOf('test/cluster/model/nodes.ts')), 0)
  assert.equal(wrong('packages/services/backup/src/a.ts', importOf('test/cluster/sim-cluster.ts')), 1)
  assert.equal(wrong('packages/plugins/iceberg/test/a.sim.ts', importOf('test/support/brokers.ts')), 1)
  assert.equal(wrong('packages/plugins/iceberg/test/integration/a.sim.ts', importOf('../test/support/brokers.ts')), 0)
  assert.equal(wrong('packages/services/backup/test/a.sim.ts', importOf('test/support/brokers.ts')), 1)
  assert.equal(wrong('packages/services/backup/test/a.sim.ts', importOf('test/cluster/../client/eventually.ts')), 1)
  assert.equal(
    wrong('packages/services/backup/test/a.sim.ts', importOf('packages/libraries/client/test/cluster/a.ts')),
    1
  )
})

test('only the list of plug-ins imports a plug-in, and its commands are loaded lazily', () => {
  const list = 'packages/programs/server/src/plugins/commands.ts'
  for (const name of Object.keys(packageFolders).filter((name) => partOf(name) === 'plugins')) {
    const specifier = `'@odradek/${name}'`
    for (const text of [`import type { A } from ${specifier}`, `await import(${specifier})`]) {
      assert.equal(wrong('packages/programs/odradek/src/main.ts', text), 1)
      assert.equal(wrong('packages/programs/server/src/connect/load-plugins.ts', text), 1)
      assert.equal(wrong(list, text), 0)
    }
  }
  assert.doesNotMatch(readFileSync(join(root, list), 'utf8'), /^(import|export) (?!type |const )/m)
})

test('a folder of the broker imports only from earlier ones', () => {
  const count = (from: string, to: string) => wrong(`packages/node/broker/${from}`, `import type { A } from '${to}'`)
  assert.equal(count('src/share/sharing.ts', '../queue/limits/allowance.ts'), 1)
  assert.equal(count('src/queue/limits/allowance.ts', '../../context/broker-context.ts'), 1)
  assert.equal(count('src/queue/limits/allowance.ts', '../../share/sharing.ts'), 0)
  assert.equal(count('src/queue/limits/allowance.ts', '../queues.ts'), 0)
  assert.equal(count('test/share/sharing.test.ts', '../../src/node/broker-server.ts'), 0)
})

test('the order has every folder of the broker, and ARCHITECTURE.md shows it', () => {
  assert.deepEqual(readdirSync(join(root, 'packages/node/broker/src')).sort(), [...BROKER_FOLDERS, 'index.ts'].sort())
  assert.deepEqual(architecture.match(/(?<=^\| `)\w+(?=\/` \|)/gm), BROKER_FOLDERS)
})

test('the broker has no import cycle, not even of types', () => {
  assert.deepEqual(findCircles(new Map(Object.entries({ a: ['b'], b: ['c', 'd'], c: ['a'], d: [] }))), [
    ['a', 'b', 'c']
  ])
  assert.deepEqual(findImportCircles(root, 'packages/node/broker/src'), [])
})
