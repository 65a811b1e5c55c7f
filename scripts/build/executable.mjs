// npm run executable [-- --out FOLDER --built FOLDER]: builds the server and all commands as one executable for Linux,
// which needs no Node, and prints the path of its archive. --built names an output of `npm run build` to reuse.
//
// The executable is a copy of the Node that runs this script, with the built package, its dependencies and
// executable-main.mjs in a ZIP file. The archive adds a link for each command, the sample configs and the licences.
import { execFileSync } from 'node:child_process'
import {
  createWriteStream,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { parseArgs } from 'node:util'
import { createGzip } from 'node:zlib'
import { exitOnOldNode } from '../../packages/programs/cli/bin/node-version.mjs'
import { installMissing, root } from '../setup.mjs'
import { buildForImage } from './build.mjs'
import { findDependencies, readManifest } from './dependencies.mjs'
import { tarOf } from './tar.mjs'

/** The optional libraries of the built-in connectors, which a user without npm could not add. */
const CONNECTOR_LIBRARIES = { dependencies: { pg: '*', hyparquet: '*', 'hyparquet-writer': '*' } }
/** Without lib/package.json, the package's modules can import it by its name, as they can in a node_modules. */
const UNNEEDED = /\.(d\.[cm]?ts|map|md)$|^(docs|deploy|config|lib\/cjs)\/|^lib\/package\.json$|\/musl_/

/** The paths of the files below `folder`, relative to it. */
function listFiles(folder, exclude = []) {
  return globSync('**', { cwd: folder, exclude, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
    .sort()
}

async function zipPackage(built, dependencies) {
  const sources = [
    ...listFiles(built).map((file) => [file, join(built, file)]),
    ...dependencies
      .flatMap((folder) => listFiles(folder, ['node_modules/**']).map((file) => join(folder, file)))
      .map((source) => [relative(root, source), source])
  ]
  const files = sources.filter(([path]) => !UNNEEDED.test(path)).map(([path, source]) => [path, readFileSync(source)])

  const { zipSync } = await import('fflate')
  // Every process reads its modules from this file, so they are not compressed.
  return zipSync(Object.fromEntries(files), { level: 0, mtime: new Date(2000, 0, 1) })
}

function buildExecutable(zip, work) {
  const config = {
    main: join(import.meta.dirname, 'executable-main.mjs'),
    mainFormat: 'module',
    output: join(work, 'odradek'),
    useVfs: true,
    vfsArchive: join(work, 'package.zip'),
    disableExperimentalSEAWarning: true,
    execArgv: ['--disable-warning=ExperimentalWarning']
  }
  writeFileSync(config.vfsArchive, zip)
  writeFileSync(join(work, 'sea.json'), JSON.stringify(config))
  execFileSync(process.execPath, ['--build-sea', join(work, 'sea.json')], { stdio: 'pipe' })

  // A Node that does not know `vfsArchive` ignores it.
  try {
    execFileSync(config.output, ['--version'], { stdio: 'pipe' })
  } catch (cause) {
    throw new Error(`Node ${process.version} built an executable that does not run. Use the latest Node 26.`, { cause })
  }
  return config.output
}

/** Node's licence includes those of its libraries. Some installations omit it, but npm has each release's files. */
function readNodeLicense(work) {
  const installed = join(dirname(process.execPath), '../LICENSE')
  const text = existsSync(installed) ? readFileSync(installed, 'utf8') : ''
  if (text.startsWith('Node.js is licensed')) return text

  const options = /** @type {const} */ ({ cwd: work, encoding: 'utf8', stdio: 'pipe' })
  const release = `node-linux-${process.arch}@${process.versions.node}`
  const tarball = execFileSync('npm', ['pack', '--silent', '--prefer-offline', release], options).trim()
  return execFileSync('tar', ['-xzOf', tarball, 'package/LICENSE'], options)
}

/** A native module has the licence of the package that it is built from. */
function readLicense(folder) {
  const { name, main = 'index.js' } = readManifest(folder)
  const owner = name.replace(/^@koromix\//, '').replace(/-linux-.*/, '')
  const place = owner === name ? folder : join(root, 'node_modules', owner)
  const read = (pattern) =>
    globSync(pattern, { cwd: place })
      .sort()
      .map((file) => readFileSync(join(place, file), 'utf8'))
      .join('\n')

  // Without a licence file, the text is a section of the README, or the opening comment of the code.
  const text =
    read('{LICENSE,license,NOTICE}*') ||
    /^#+ *licen[cs]e.*/ims.exec(read('README.md'))?.[0] ||
    /^\/\*!(.*?)\*\//s.exec(read(main))?.[1]
  if (!text) throw new Error(`${folder} has no licence text`)
  return text
}

function collectLicenses(dependencies, work) {
  const section = (title, text) => `${title}\n${'='.repeat(title.length)}\n\n${text.trim()}\n`
  const packages = dependencies.map((folder) => {
    const { name, version, license } = readManifest(folder)
    return section(`${name} ${version} (${license})`, readLicense(folder))
  })
  return [section(`Node.js ${process.versions.node}`, readNodeLicense(work)), ...packages.sort()].join('\n\n')
}

async function writeArchive(built, out, work) {
  const manifest = readManifest(built)
  const serdes = readManifest(join(built, 'node_modules/@odradek/schema-registry'))
  const dependencies = findDependencies([manifest, serdes, CONNECTOR_LIBRARIES], { withOptional: true })
  const executable = buildExecutable(await zipPackage(built, dependencies), work)

  const copied = ['LICENSE', 'NOTICE', ...listFiles(join(built, 'config')).map((file) => `config/${file}`)]
  const entries = Object.entries({
    ...Object.fromEntries(Object.keys(manifest.bin).map((command) => [`bin/${command}`, { link: 'odradek' }])),
    'bin/odradek': { source: executable, mode: 0o755 },
    ...Object.fromEntries(copied.map((file) => [file, { source: join(built, file) }])),
    'THIRD-PARTY-LICENSES': { text: collectLicenses(dependencies, work) }
  })

  const name = `odradek-${manifest.version}-linux-${process.arch}`
  const archive = join(out, `${name}.tar.gz`)
  mkdirSync(out, { recursive: true })
  await pipeline(
    tarOf(entries.map(([path, entry]) => [`${name}/${path}`, entry])),
    createGzip(),
    createWriteStream(archive)
  )
  return archive
}

const { values } = parseArgs({
  options: { out: { type: 'string', default: join(root, 'dist') }, built: { type: 'string' } }
})
if (process.platform !== 'linux') {
  console.error('The executable can be built only on Linux, because it contains the Node that builds it.')
  process.exit(1)
}
exitOnOldNode()
installMissing()
const work = mkdtempDisposableSync(join(tmpdir(), 'odradek-executable-'))
try {
  const built = join(work.path, 'package')
  await buildForImage(built, values.built)
  console.log(await writeArchive(built, resolve(values.out), work.path))
} finally {
  work.remove()
}
