// The table of the layers (see ARCHITECTURE.md), and the check of imports against it. test/house/layers.test.ts runs
// it.
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

/**
 * The lowest layer comes first. A package may import the packages named here and their imports. `testkit` is for tests
 * only.
 */
export const layers: Readonly<Record<string, { layer: number; mayImport: readonly string[] }>> = {
  base: { layer: 0, mayImport: [] },
  opentelemetry: { layer: 0, mayImport: [] },
  http: { layer: 0, mayImport: [] },
  java: { layer: 1, mayImport: ['base'] },
  protocol: { layer: 1, mayImport: ['base'] },
  world: { layer: 1, mayImport: ['base'] },
  placement: { layer: 2, mayImport: ['world'] },
  aws: { layer: 2, mayImport: ['world'] },
  config: { layer: 2, mayImport: ['java'] },
  security: { layer: 2, mayImport: ['protocol', 'java'] },
  transport: { layer: 3, mayImport: ['security', 'world', 'config'] },
  storage: { layer: 3, mayImport: ['protocol', 'world', 'config'] },
  raft: { layer: 3, mayImport: ['protocol', 'world', 'config'] },
  remote: { layer: 4, mayImport: ['protocol', 'aws', 'config'] },
  metadata: { layer: 4, mayImport: ['raft', 'storage', 'security', 'placement'] },
  coordinator: { layer: 4, mayImport: ['storage', 'metadata'] },
  client: { layer: 4, mayImport: ['transport', 'aws'] },
  'schema-registry': { layer: 5, mayImport: ['client'] },
  broker: { layer: 5, mayImport: ['transport', 'coordinator', 'remote'] },
  queue: { layer: 5, mayImport: ['client'] },
  streams: { layer: 5, mayImport: ['client'] },
  connect: { layer: 5, mayImport: ['http', 'client', 'placement'] },
  zookeeper: { layer: 5, mayImport: ['metadata', 'transport'] },
  operations: { layer: 6, mayImport: ['queue', 'placement'] },
  outbox: { layer: 6, mayImport: ['queue'] },
  'registry-server': { layer: 6, mayImport: ['http', 'schema-registry', 'placement'] },
  connectors: { layer: 6, mayImport: ['connect', 'schema-registry'] },
  kafkajs: { layer: 6, mayImport: ['client'] },
  mirror: { layer: 7, mayImport: ['connect', 'operations'] },
  console: { layer: 7, mayImport: ['http', 'operations'] },
  'rest-server': { layer: 7, mayImport: ['http', 'operations', 'schema-registry'] },
  backup: { layer: 7, mayImport: ['operations', 'remote', 'registry-server'] },
  'connect-postgres': { layer: 7, mayImport: ['connectors'] },
  iceberg: { layer: 8, mayImport: ['connect-postgres'] },
  server: { layer: 9, mayImport: ['broker', 'console', 'registry-server', 'rest-server', 'iceberg', 'mirror'] },
  embedded: { layer: 10, mayImport: ['server', 'streams'] },
  cli: { layer: 10, mayImport: ['server', 'streams', 'zookeeper'] },
  odradek: { layer: 11, mayImport: ['cli', 'embedded', 'kafkajs', 'backup', 'outbox'] }
}

// The outside world is reached through ports: in sources only world/src/node may touch it, and the entry files of the
// commands.
const outsideAllowed = /^packages\/(world\/src\/node|(server|embedded|kafkajs|cli|odradek|testkit)\/src)\//
// The simulated world drives the real event loop and guards the globals, so it needs the real functions.
const globalsAllowed = /^packages\/world\/src\/sim\//
const knowsWholeBroker = /^packages\/broker\/src\/(node\/|handlers\/|index\.ts)/
/** The tests of all packages share the simulated cluster in this folder. */
const SIMULATED_CLUSTER = 'test/cluster/'
const outsideModules =
  /^(node:)?(fs|fs\/promises|net|tls|dgram|http|http2|https|dns|timers|timers\/promises|child_process|worker_threads|os|readline|process|cluster)$/
const outsideGlobals =
  /\b(Date\.now|new Date\(\)|Math\.random|performance\.now|setTimeout|setInterval|setImmediate|process\.(env|hrtime|nextTick))\b/

/** Every violation in the sources and tests of the packages, one line each. */
export function findViolations(root: string): string[] {
  const files = globSync(['packages/*/{src,test}/**/*.ts', 'test/**/*.ts'], {
    cwd: root,
    exclude: ['**/node_modules/**']
  }).sort()
  return files.flatMap((file) =>
    violationsOf(file.replaceAll('\\', '/'), readFileSync(join(root, file), 'utf8'), exportsOf(root))
  )
}

function exportsOf(root: string): (name: string) => readonly string[] {
  return (name) => {
    const folder = name.replace('@odradek/', '')
    try {
      return Object.keys(JSON.parse(readFileSync(join(root, 'packages', folder, 'package.json'), 'utf8')).exports)
    } catch {
      return []
    }
  }
}

/** Exported for its own test: violations of one file. `entriesOf` gives the exports of a package by its npm name. */
export function violationsOf(file: string, text: string, entriesOf: (name: string) => readonly string[]): string[] {
  const [, owner, kind] = /^packages\/([^/]+)\/(src|test)\//.exec(file) ?? [undefined, undefined, 'test']
  const isSource = kind === 'src'
  const violations = importsOf(text).flatMap((specifier) =>
    wrongImport({ file, owner, isSource, specifier, entriesOf })
  )
  if (isSource && !outsideAllowed.test(file) && !globalsAllowed.test(file) && !file.includes('/generated/')) {
    const match = outsideGlobals.exec(withoutComments(text))
    if (match !== null) violations.push(`${match[0]} outside of world: take it from a port`)
  }
  return violations.map((violation) => `${file}: ${violation}`)
}

interface Import {
  file: string
  owner: string | undefined
  isSource: boolean
  specifier: string
  entriesOf: (name: string) => readonly string[]
}

function wrongImport({ file, owner, isSource, specifier, entriesOf }: Import): string[] {
  if (specifier.startsWith('.')) return owner === undefined ? [] : wrongRelative(file, owner, isSource, specifier)
  const [, name, subpath] = /^(@odradek\/[^/]+|odradek)(\/.*)?$/.exec(specifier) ?? []
  if (name === undefined) {
    const isOutside = isSource && outsideModules.test(specifier) && !outsideAllowed.test(file)
    return isOutside ? [`imports ${specifier}, which only packages/world/src/node may`] : []
  }
  const target = name.replace('@odradek/', '')
  const wrong: string[] = []
  if (!entriesOf(name).includes(`.${subpath ?? ''}`))
    wrong.push(`imports ${specifier}, which is not an entry point of ${name}`)
  if (isSource && target === owner) wrong.push(`imports its own entry point ${specifier}`)
  else if (isSource && owner !== 'testkit' && !reachable(owner as string).has(target))
    wrong.push(`imports ${specifier}: ${owner} may not use ${target}`)
  return wrong
}

function wrongRelative(file: string, owner: string, isSource: boolean, specifier: string): string[] {
  const target = relative('.', join(dirname(file), specifier)).replaceAll('\\', '/')
  if (!isSource && target.startsWith(SIMULATED_CLUSTER)) return []
  if (!target.startsWith(`packages/${owner}/`)) return [`imports ${specifier}, which is outside of its package`]
  if (isSource && target === `packages/${owner}/src/index.ts`) return ['imports the index.ts of its own package']
  if (target.startsWith('packages/broker/src/node/') && isSource && !knowsWholeBroker.test(file))
    return [`imports ${specifier}: a part of the broker names what it needs in an interface of its own`]
  return []
}

function reachable(owner: string): ReadonlySet<string> {
  const found = new Set<string>()
  const visit = (name: string) => {
    for (const next of layers[name]?.mayImport ?? []) {
      if (found.has(next)) continue
      found.add(next)
      visit(next)
    }
  }
  visit(owner)
  return found
}

export function importsOf(text: string): string[] {
  const code = withoutComments(text)
  const patterns = [
    /(?:^|\n)\s*(?:import|export)\b[^'"`;]*?\bfrom\s*['"]([^'"]+)['"]/g,
    /(?:^|\n)\s*import\s*['"]([^'"]+)['"]/g,
    /\bimport\(\s*['"]([^'"]+)['"]/g
  ]
  return patterns.flatMap((pattern) => [...code.matchAll(pattern)].map((match) => match[1]))
}

function withoutComments(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/(^|[^:'"`])\/\/[^\n]*/g, '$1')
}
