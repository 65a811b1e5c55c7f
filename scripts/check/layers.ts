// Which package may import which (see ARCHITECTURE.md), and the check of imports against that table.
// test/house/layers.test.ts runs it.
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { packageFolders } from '../packages.mjs'

/** The folders of `packages`. None imports from a later one. */
export const PARTS: readonly string[] = ['foundation', 'node', 'libraries', 'services', 'plugins', 'programs']

/**
 * A package may import the packages named here and their imports, which all stand above it. `testkit` is for tests
 * only.
 */
export const mayImport: Readonly<Record<string, readonly string[]>> = {
  base: [],
  http: [],
  java: ['base'],
  protocol: ['base'],
  world: ['base'],
  aws: ['world'],
  config: ['java'],
  security: ['protocol', 'java'],
  transport: ['security', 'world', 'config'],

  placement: ['world'],
  storage: ['protocol', 'world', 'config'],
  raft: ['protocol', 'world', 'config'],
  remote: ['protocol', 'aws', 'config'],
  metadata: ['raft', 'storage', 'security', 'placement'],
  coordinator: ['storage', 'metadata'],
  broker: ['transport', 'coordinator', 'remote'],

  opentelemetry: [],
  client: ['transport', 'aws'],
  'schema-registry': ['client'],
  queue: ['client'],
  streams: ['client'],
  outbox: ['queue'],
  kafkajs: ['client'],

  connect: ['http', 'client', 'placement'],
  operations: ['queue', 'placement'],
  'registry-server': ['http', 'schema-registry', 'placement'],
  mirror: ['connect', 'operations'],
  console: ['http', 'operations'],
  'rest-server': ['http', 'operations', 'schema-registry'],
  backup: ['operations', 'remote', 'registry-server'],

  connectors: ['connect', 'schema-registry'],
  'connect-postgres': ['connectors'],
  iceberg: ['connect-postgres'],
  zookeeper: ['metadata', 'transport'],

  server: ['broker', 'console', 'registry-server', 'rest-server', 'iceberg', 'zookeeper', 'mirror'],
  embedded: ['server', 'streams'],
  cli: ['server', 'streams'],
  odradek: ['cli', 'embedded', 'kafkajs', 'backup', 'outbox']
}

/** The folders of the broker's sources. None imports from a later one, not even a type. */
export const BROKER_FOLDERS: readonly string[] = [
  'instruments',
  'request',
  'access',
  'quotas',
  'authentication',
  'cluster',
  'replica',
  'fetch',
  'groups',
  'share',
  'queue',
  'produce',
  'transactions',
  'remote',
  'repair',
  'lifecycle',
  'telemetry',
  'metrics',
  'history',
  'context',
  'handlers',
  'node'
]

// The outside world is reached through ports: in sources only world/src/node may touch it, and the entry files of the
// commands.
const outsideAllowed =
  /^packages\/(programs|foundation\/(world\/src\/node|testkit)|libraries\/kafkajs|plugins\/[^/]+\/src\/cli)\//
// The simulated world drives the real event loop and guards the globals, so it needs the real functions.
const globalsAllowed = /^packages\/foundation\/world\/src\/sim\//
/** Besides the plug-ins themselves, only these sources may import one. */
const PLUGIN_LIST = /^packages\/programs\/server\/src\/plugins\/(commands|connectors)\.ts$/
/** The tests of all packages share the simulated clusters. */
const SIMULATED_CLUSTERS = /^test\/(cluster|tiered)\//
/** These run a plug-in with the rest of the product, so they may import what the tests in test/ may. */
const PLUGIN_INTEGRATION = /^packages\/plugins\/[^/]+\/test\/integration\//
const outsideModules =
  /^(node:)?(fs|fs\/promises|net|tls|dgram|http|http2|https|dns|timers|timers\/promises|child_process|worker_threads|os|readline|process|cluster)$/
const outsideGlobals =
  /\b(Date\.now|new Date\(\)|Math\.random|performance\.now|setTimeout|setInterval|setImmediate|process\.(env|hrtime|nextTick))\b/

/** Every violation in the sources and tests of the packages, one line each. */
export function findViolations(root: string): string[] {
  const files = globSync(['packages/*/*/{src,test}/**/*.ts', 'test/**/*.ts'], {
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
      return Object.keys(JSON.parse(readFileSync(join(root, packageFolders[folder], 'package.json'), 'utf8')).exports)
    } catch {
      return []
    }
  }
}

/** Exported for its own test: violations of one file. `entriesOf` gives the exports of a package by its npm name. */
export function violationsOf(file: string, text: string, entriesOf: (name: string) => readonly string[]): string[] {
  const [, owner, kind] = /^packages\/[^/]+\/([^/]+)\/(src|test)\//.exec(file) ?? [undefined, undefined, 'test']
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
    return isOutside ? [`imports ${specifier}, which only packages/foundation/world/src/node may`] : []
  }
  const target = name.replace('@odradek/', '')
  const wrong: string[] = []
  if (!entriesOf(name).includes(`.${subpath ?? ''}`))
    wrong.push(`imports ${specifier}, which is not an entry point of ${name}`)
  if (isSource && target === owner) wrong.push(`imports its own entry point ${specifier}`)
  else if (isSource && owner !== 'testkit' && !reachable(owner as string).has(target))
    wrong.push(`imports ${specifier}: ${owner} may not use ${target}`)
  else if (isSource && isPlugin(packageFolders[target]) && !isPlugin(file) && !PLUGIN_LIST.test(file))
    wrong.push(`imports ${specifier}: reach a plug-in through packages/programs/server/src/plugins`)
  return wrong
}

const isPlugin = (path: string | undefined) => path?.startsWith('packages/plugins/') === true

function wrongRelative(file: string, owner: string, isSource: boolean, specifier: string): string[] {
  const target = relative('.', join(dirname(file), specifier)).replaceAll('\\', '/')
  if (!isSource && (SIMULATED_CLUSTERS.test(target) || PLUGIN_INTEGRATION.test(file))) return []
  if (!target.startsWith(`${packageFolders[owner]}/`)) return [`imports ${specifier}, which is outside of its package`]
  if (isSource && target === `${packageFolders[owner]}/src/index.ts`) return ['imports the index.ts of its own package']
  if (rankInBroker(target) > rankInBroker(file))
    return [`imports ${specifier} from a later folder of the broker: declare what it needs in an interface of its own`]
  return []
}

/** Infinity for a file that is in none of the broker's folders, such as its index or a test. */
function rankInBroker(file: string): number {
  const rank = BROKER_FOLDERS.indexOf(/^packages\/node\/broker\/src\/([^/]+)\//.exec(file)?.[1] ?? '')
  return rank < 0 ? Infinity : rank
}

function reachable(owner: string): ReadonlySet<string> {
  const found = new Set<string>()
  const visit = (name: string) => {
    for (const next of mayImport[name] ?? []) {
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
