import assert from 'node:assert/strict'
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { findCircles, findImportCircles } from '../../scripts/check/circles.ts'
import { findViolations, importsOf, layers, violationsOf } from '../../scripts/check/layers.ts'

const root = join(import.meta.dirname, '../..')

test('imports point down the layers, stay inside their package and use its index only', () => {
  assert.deepEqual(findViolations(root), [])
})

test('every arrow of the table points to a lower layer, and every package is in it', () => {
  for (const [name, { layer, mayImport }] of Object.entries(layers)) {
    for (const target of mayImport) {
      // The only import within a layer: coordinator reads the metadata image.
      const isLower = layers[target].layer < layer || (name === 'coordinator' && target === 'metadata')
      assert.ok(isLower, `${name} → ${target}`)
    }
  }
  for (const name of readdirSync(join(root, 'packages')))
    assert.ok(name === 'testkit' || name in layers, `${name} is not in the table of scripts/check/layers.ts`)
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
  for (const name of readdirSync(join(root, 'packages'))) {
    const folder = join(root, 'packages', name)
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
    assert.deepEqual(findUndeclared(folder, manifest), [], `packages/${name}/package.json does not declare them`)
  }
})

test('a removed declaration is reported, of a package of the repository and of npm', () => {
  const folder = join(root, 'packages/coordinator')
  const { dependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  for (const name of ['@odradek/metadata', 're2js']) {
    const { [name]: removed, ...others } = dependencies
    assert.ok(removed !== undefined)
    assert.deepEqual(findUndeclared(folder, { dependencies: others }), [name])
  }
})

const architecture = readFileSync(join(root, 'ARCHITECTURE.md'), 'utf8')

test('ARCHITECTURE.md shows every package in its layer', () => {
  const shown = [...architecture.matchAll(/^\| (\d+) \|(.*)/gm)].flatMap(([, layer, cells]) =>
    Array.from(cells.matchAll(/`(.+?)`/g), ([, name]) => `${layer} ${name}`)
  )
  const defined = Object.entries(layers).map(([name, { layer }]) => `${layer} ${name}`)
  assert.deepEqual(shown.sort(), defined.sort())
})

test('the source files that ARCHITECTURE.md names exist', () => {
  const files = architecture.match(/(?<=`)[\w-]+\/src\/[\w/-]+\.ts/g) ?? []
  assert.ok(files.length > 10)
  for (const file of files) assert.ok(existsSync(join(root, 'packages', file)), file)
})

const entriesOf = (name: string) => (name === '@odradek/world' ? ['.', './node'] : ['.'])
const wrong = (file: string, text: string) => violationsOf(file, text, entriesOf).length

test('the import reader sees each kind of violation', () => {
  assert.equal(wrong('packages/storage/src/log.ts', "import type { X } from '@odradek/broker'"), 1)
  assert.equal(wrong('packages/storage/src/log.ts', "import {\n  a,\n  b\n} from '@odradek/testkit'\n"), 1)
  assert.equal(wrong('packages/storage/src/log.ts', "import { a } from '@odradek/protocol/src/codec.ts'"), 1)
  assert.equal(wrong('packages/storage/src/log.ts', "import { a } from '../../protocol/src/codec.ts'"), 1)
  assert.equal(wrong('packages/storage/src/log/a.ts', "export { a } from '../index.ts'"), 1)
  assert.equal(wrong('packages/storage/src/log.ts', "const fs = await import('node:fs')"), 1)
  assert.equal(wrong('packages/storage/src/log.ts', 'const now = Date.now()'), 1)
  assert.equal(wrong('packages/storage/test/log.test.ts', "import { a } from '../../protocol/src/codec.ts'"), 1)
})

test('the import reader accepts valid imports', () => {
  assert.equal(
    wrong(
      'packages/storage/src/log.ts',
      "import { a } from '@odradek/base'\nimport { b } from '@odradek/world'\nimport './c.ts'"
    ),
    0
  )
  assert.equal(wrong('packages/world/src/node/disk.ts', "import { open } from 'node:fs/promises'\nDate.now()"), 0)
  assert.equal(
    wrong(
      'packages/storage/src/log.ts',
      "// Date.now() and import x from '@odradek/broker'\nimport { zstdCompressSync } from 'node:zlib'"
    ),
    0
  )
  assert.equal(
    wrong(
      'packages/storage/test/log.test.ts',
      "import { a } from '@odradek/testkit'\nimport { b } from '../src/index.ts'\nimport fs from 'node:fs'"
    ),
    0
  )
})

test("a package's tests may import from test/cluster, but its sources may not, and no other folder of test/ is shared", () => {
  const importOf = (path: string) => `import { a } from '../../../${path}'`
  assert.equal(wrong('packages/backup/test/a.sim.ts', importOf('test/cluster/sim-cluster.ts')), 0)
  assert.equal(wrong('packages/backup/test/a.sim.ts', importOf('test/cluster/model/nodes.ts')), 0)
  assert.equal(wrong('packages/backup/src/a.ts', importOf('test/cluster/sim-cluster.ts')), 1)
  assert.equal(wrong('packages/backup/test/a.sim.ts', importOf('test/interop/support/brokers.ts')), 1)
  assert.equal(wrong('packages/backup/test/a.sim.ts', importOf('test/cluster/../client/eventually.ts')), 1)
  assert.equal(wrong('packages/backup/test/a.sim.ts', importOf('packages/client/test/cluster/a.ts')), 1)
})

test('only node/ and handlers/ know the whole broker', () => {
  const text = "import type { BrokerContext } from '../node/broker-context.ts'"
  assert.equal(wrong('packages/broker/src/share/sharing.ts', text), 1)
  assert.equal(wrong('packages/broker/src/handlers/00-produce.ts', text), 0)
})

test('the broker has no import cycle, not even of types', () => {
  assert.deepEqual(findCircles(new Map(Object.entries({ a: ['b'], b: ['c', 'd'], c: ['a'], d: [] }))), [
    ['a', 'b', 'c']
  ])
  assert.deepEqual(findImportCircles(root, 'packages/broker/src'), [])
})
