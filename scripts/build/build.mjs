// npm run build [-- --out FOLDER --pack]: the packages as they are installed, plain JavaScript with types for Node
// 26 and later, in dist/<package>; --pack makes their tarballs in dist/packs too.
//
// The sources are TypeScript that Node runs as it is; a built package contains each module that it imports, compiled
// by tsc and bundled, in lib/<source package>. So every package stands alone: none needs another one of this
// repository. npm also runs this script when the repository is installed by its git URL (prepare.mjs).
import { spawnSync } from 'node:child_process'
import { chmodSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { oldestNode } from '../../packages/programs/cli/bin/node-version.mjs'
import { packageFolders } from '../packages.mjs'
import { installMissing, root } from '../setup.mjs'
import { bundle, bundledPackages, bundleServers, serverLoader } from './bundle.mjs'
import { kafkajsEntry, writeKafkajsPaths } from './kafkajs-paths.mjs'
import {
  conditionsOf,
  declarationsOf,
  linkDeclarations,
  markConstantsPure,
  prependNodeCheck,
  writeCommonJs
} from './library.mjs'
import { acceptUndefinedOptions } from './option-types.mjs'

/** A node starts these modules by their paths, so no import leads to them. */
const childPrograms = [
  'server/connect/tasks/configs-program.js',
  'server/connect/tasks/program.js',
  'server/console/console-process.js',
  'server/registry/checker-process.js',
  'server/registry/registry-process.js',
  'server/registry/schemas-process.js',
  'server/rest/encoder-thread.js',
  'server/rest/rest-process.js'
]
const readJson = (...path) => JSON.parse(readFileSync(join(...path), 'utf8'))

export function run(program, args, cwd) {
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    cwd,
    encoding: 'utf8',
    // On Windows npm is a batch file, which only a shell runs. A shell splits paths at spaces, so npm gets none.
    shell: program === 'npm' && process.platform === 'win32'
  })
  if (status === 0) return
  console.error(`${program} ${args.join(' ')} failed:\n${error?.message ?? ''}${stdout}${stderr}`)
  process.exit(1)
}

/** Compiles the sources of all packages to <folder>/<package>/….js with .d.ts. `npm run types` checks them. */
async function emit(to) {
  const emitted = `${to}.emitted`
  rmSync(emitted, { recursive: true, force: true })
  // Each further checker would repeat most of the work of the first.
  const options = ['-p', join(root, 'tsconfig.build.json'), '--checkers', '1', '--outDir', emitted]
  run(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), ...options], root)
  // tsc does not emit JSON modules.
  const generated = 'packages/foundation/protocol/src/generated'
  cpSync(join(root, generated), join(emitted, generated), { recursive: true, filter: (file) => !file.endsWith('.ts') })
  for (const folder of bundledPackages)
    await bundle(
      join(emitted, packageFolders[folder]),
      Object.values(readJson(root, packageFolders[folder], 'package.json').exports)
    )
  return emitted
}

/** `./src/node/index.ts` of the package `world` → `world/node/index.js`. */
const moduleOf = (folder, source) => `${folder}/${source.replace(/^\.\/src\//, '').replace(/\.ts$/, '.js')}`

/** `@odradek/world/node` → `world/node/index.js`, for every entry of every package. */
function readEntries() {
  const entries = new Map()
  for (const folder of Object.keys(packageFolders)) {
    const { name, exports } = readJson(root, packageFolders[folder], 'package.json')
    for (const [entry, source] of Object.entries(exports))
      entries.set(
        join(name, entry).replaceAll(sep, '/'),
        source.startsWith('./bin/') ? source.slice(2) : moduleOf(folder, source)
      )
  }
  return entries
}

const specifiers = /((?:\bfrom |\bimport |\bimport\((?:\/\*[^*]*\*\/ )?)['"])([^'"\n]+)(['"])/g

/**
 * Writes `modules` and all that they import into `lib`, with relative paths between them. Returns the packages that
 * they come from.
 */
function writeModules(emitted, lib, modules) {
  const entries = readEntries()
  // Code and declarations are followed apart: bundled code has fewer files.
  const found = new Set(modules.flatMap((module) => [module, declarationsOf(module)]))
  for (const file of found) {
    const link = (whole, before, specifier, after) => {
      const target =
        entries.get(specifier) ??
        (specifier.startsWith('.') ? join(dirname(file), specifier).replaceAll(sep, '/') : undefined)
      if (target === undefined) return whole
      // tsc leaves `./x.ts` in declarations
      const imported = target.replace(/\.ts$/, '.js')
      // writeCommands copies the modules in bin.
      if (!imported.startsWith('bin/')) found.add(file.endsWith('.d.ts') ? declarationsOf(imported) : imported)
      const path = relative(dirname(file), imported).replaceAll(sep, '/')
      return `${before}${path.startsWith('.') ? path : `./${path}`}${after}`
    }
    const [folder, ...rest] = file.split('/')
    const to = join(lib, file.endsWith('.d.ts') ? 'cjs' : '', file)
    mkdirSync(dirname(to), { recursive: true })
    writeFileSync(
      to,
      readFileSync(join(emitted, packageFolders[folder], 'src', ...rest), 'utf8').replace(specifiers, link)
    )
  }
  return new Set([...found].map((file) => file.split('/')[0]))
}

/** The executables of `folders`, and the modules that they start. */
function writeCommands(lib, folders) {
  const modules = []
  mkdirSync(join(lib, 'bin'), { recursive: true })
  for (const folder of folders)
    for (const name of readdirSync(join(root, packageFolders[folder], 'bin'))) {
      if (name.endsWith('.d.mts')) continue
      const text = readFileSync(join(root, packageFolders[folder], 'bin', name), 'utf8')
        .replace('@odradek/cli/launch', './launch.mjs')
        .replace(/'\.\.\/src\/(.*)\.ts'/, (_, path) => {
          modules.push(`${folder}/${path}.js`)
          return `'../${folder}/${path}.js'`
        })
      writeFileSync(join(lib, 'bin', name), text)
      chmodSync(join(lib, 'bin', name), 0o755)
    }
  return modules
}

/** Fills `to`/lib with the `modules` of a package and with the commands of `folders`. */
async function writeLib(emitted, to, modules, folders) {
  const lib = join(to, 'lib')
  rmSync(lib, { recursive: true, force: true })
  const hasServer = folders.includes('cli')
  const parts = writeModules(emitted, lib, [
    ...modules,
    ...writeCommands(lib, folders),
    ...(hasServer ? [serverLoader, ...childPrograms] : [])
  ])
  // Clients start this program too.
  if (parts.has('transport')) writeModules(emitted, lib, ['world/node/kerberos/program.js'])
  writeFileSync(join(lib, 'package.json'), '{ "type": "module" }\n')
  if (modules.includes(kafkajsEntry)) writeKafkajsPaths(to)
  await acceptUndefinedOptions(join(lib, 'cjs'))
  linkDeclarations(lib, modules)
  // The client of the HTTP service runs in browsers.
  const nodeModules = modules.filter((module) => module !== 'odradek/http/index.js')
  if (existsSync(join(lib, 'protocol'))) prependNodeCheck(lib, nodeModules)
  if (modules.length > 0) await writeCommonJs(lib, modules)
  if (hasServer) await bundleServers(lib)
  await markConstantsPure(lib)
  return parts
}

/**
 * Builds a package other than `odradek` from the sources in `folder`. `changes` overrides fields of its package.json.
 * Only its commands and its main entry point are published, because its subpaths serve the other workspaces. The entry point
 * is taken from `entryFolder`.
 */
async function buildOther(emitted, to, folder, changes = {}, entryFolder = folder) {
  const source = { ...readJson(root, packageFolders[folder], 'package.json'), ...changes }
  const { name, version, description, license, type, bin = {} } = source
  const exports = changes.exports ?? ('.' in source.exports ? { '.': source.exports['.'] } : {})
  const modules = [...new Set(Object.values(exports))]
  const parts = await writeLib(
    emitted,
    to,
    modules.map((path) => moduleOf(entryFolder, path)),
    Object.keys(bin).length === 0 ? [] : [folder]
  )
  /** The external dependencies of the bundled sources. */
  const needs = (kind) => {
    const all = [...parts].flatMap((part) =>
      Object.entries(readJson(root, packageFolders[part], 'package.json')[kind] ?? {})
    )
    return Object.fromEntries(all.filter(([dependency]) => !dependency.startsWith('@odradek/')))
  }
  const entry = (path) => conditionsOf(moduleOf(entryFolder, path))
  const mapValues = (object, change) =>
    Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value)]))
  const main = exports['.'] && entry(exports['.']).require
  const manifest = {
    name,
    version,
    description,
    license,
    type,
    engines: { node: `>=${oldestNode}` },
    // Tools that do not read `exports` find the main entry point by these.
    main: main?.default,
    types: main?.types,
    exports: { ...mapValues(exports, entry), './package.json': './package.json' },
    bin: mapValues(bin, (path) => `./lib${path.slice(1)}`),
    // npm includes LICENSE by itself, but not NOTICE.
    files: [...(changes.files ?? ['lib']), 'NOTICE'],
    dependencies: needs('dependencies'),
    optionalDependencies: needs('optionalDependencies'),
    peerDependencies: changes.name === undefined ? source.peerDependencies : undefined,
    peerDependenciesMeta: changes.name === undefined ? source.peerDependenciesMeta : undefined
  }
  writeFileSync(join(to, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  const readme = join(root, packageFolders[folder], 'README.md')
  const text = `# ${name}\n\n${description}. A part of Odradek, Apache Kafka in TypeScript.\n`
  writeFileSync(join(to, 'README.md'), existsSync(readme) && changes.name === undefined ? readFileSync(readme) : text)
  for (const file of ['LICENSE', 'NOTICE']) cpSync(join(root, file), join(to, file))
}

/** Fills `to`/lib, which together with the repository's package.json is the package `odradek`. */
async function buildMain(emitted, to) {
  const modules = Object.values(readJson(root, 'package.json').exports).map(({ default: file }) =>
    file.replace('./lib/', '')
  )
  await writeLib(emitted, to, modules, ['cli', 'odradek'])
}

/** The repository itself becomes the package `odradek`. */
export async function buildInPlace() {
  const emitted = await emit(join(root, 'lib'))
  await buildMain(emitted, root)
  rmSync(emitted, { recursive: true })
}

/** The package `odradek` as it is published, in a folder of its own. */
async function buildPublished(emitted, to) {
  await buildMain(emitted, to)
  const { scripts, workspaces, devDependencies, private: _, ...manifest } = readJson(root, 'package.json')
  writeFileSync(join(to, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)
  const pages = readdirSync(join(root, 'docs')).flatMap((name) => (name.endsWith('.md') ? `docs/${name}` : []))
  const files = manifest.files.flatMap((file) => (file === 'docs/*.md' ? pages : file))
  for (const file of [...files, 'LICENSE'])
    if (file !== 'lib') cpSync(join(root, file), join(to, file), { recursive: true })
}

/**
 * The package `odradek` for an image, with the serdes of a schema registry in its node_modules. If `built` is given, both
 * are copied from that output of `npm run build`.
 */
export async function buildForImage(to, built) {
  const registry = join(to, 'node_modules/@odradek/schema-registry')
  if (built !== undefined) {
    cpSync(join(built, 'odradek'), to, { recursive: true })
    cpSync(join(built, 'schema-registry'), registry, { recursive: true })
    return
  }

  const emitted = await emit(to)
  await buildPublished(emitted, to)
  mkdirSync(registry, { recursive: true })
  await buildOther(emitted, registry, 'schema-registry')
  rmSync(emitted, { recursive: true })
}

/** Builds only the package `odradek`, in the folder `to`. */
export async function buildMainPackage(to) {
  const emitted = await emit(to)
  await buildPublished(emitted, to)
  rmSync(emitted, { recursive: true })
}

/** The tarballs of the other packages are named after their folders (`odradek-client-…`). */
const isMain = (file) => /^odradek-\d/.test(file)

async function buildAll(out, isPacked) {
  rmSync(out, { recursive: true, force: true })
  mkdirSync(out, { recursive: true })
  const emitted = await emit(join(out, 'lib'))
  await buildPublished(emitted, join(out, 'odradek'))
  for (const folder of ['cli', 'opentelemetry', 'schema-registry']) await buildOther(emitted, join(out, folder), folder)
  // The published client includes the queues.
  await buildOther(emitted, join(out, 'client'), 'client', {}, 'queue')
  // This package is installed under the name `kafkajs`. Its version is that of the kafkajs interface, which dependents
  // check.
  const asKafkajs = {
    name: '@odradek/kafkajs',
    version: '2.2.4',
    description: "The interface of kafkajs on Odradek's client",
    // The type of the modules in src; lib has its own package.json.
    type: 'commonjs',
    exports: { '.': './src/index.ts', './types': './src/index.ts', './types/index': './src/index.ts' },
    files: ['lib', 'src', 'types']
  }
  await buildOther(emitted, join(out, 'kafkajs'), 'kafkajs', asKafkajs)
  rmSync(emitted, { recursive: true })
  if (!isPacked) return
  const folders = readdirSync(out)
  mkdirSync(join(out, 'packs'))
  run('npm', ['pack', '--silent', '--pack-destination', 'packs', ...folders.map((folder) => `./${folder}`)], out)
  const [main] = readdirSync(join(out, 'packs')).filter(isMain)
  console.log(`In a project of yours: npm install ${join(out, 'packs', main)}`)
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const { values } = parseArgs({
    options: { out: { type: 'string', default: join(root, 'dist') }, pack: { type: 'boolean', default: false } }
  })
  installMissing()
  await buildAll(resolve(values.out), values.pack)
}
