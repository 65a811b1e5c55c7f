// npm run image [-- --out FILE --name NAME --folder DIR]: an image of Odradek for containers, made without Docker, as a
// tarball that `docker load`, `podman load` and `ctr image import` take. --folder writes its file system to a folder
// instead, for inspection or a chroot. --built DIR reuses the output of `npm run build`.
//
// Its first layer has Node and a small shell, taken from this machine with the libraries that they need: Linux with
// glibc. The second has the built package. Settings of the image are those of deploy/Dockerfile, which makes the same
// image from images of Node.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  createWriteStream,
  existsSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { parseArgs } from 'node:util'
import { gzipSync } from 'node:zlib'
import { exitOnOldNode } from '../../packages/programs/cli/bin/node-version.mjs'
import { installMissing, root } from '../setup.mjs'
import { buildForImage } from './build.mjs'
import { findDependencies, readManifest } from './dependencies.mjs'
import { imageNames } from './image-names.mjs'
import { tarOf } from './tar.mjs'

const programs =
  `[ awk base64 basename bash cat chmod chown cp cut date df dirname du echo env expr false find grep gzip head hostname id
  kill ln ls mkdir mktemp mv pgrep printenv printf ps readlink realpath rm sed seq sleep sort stat tail tar tee test timeout touch tr true
  uname uniq wc whoami xargs`.split(/\s+/)
/** Paths that the commands of other images have, with their targets. deploy/Dockerfile makes the same links. */
const links = {
  'opt/bitnami/kafka': '../kafka',
  'etc/confluent': 'kafka',
  'opt/bitnami/scripts/kafka/run.sh': '/etc/kafka/docker/run',
  'opt/bitnami/scripts/kafka/setup.sh': '/etc/kafka/docker/configure',
  'run.sh': '/etc/kafka/docker/run',
  'entrypoint.sh': '/opt/bitnami/scripts/kafka/entrypoint.sh',
  '__cacert_entrypoint.sh': '/opt/bitnami/scripts/kafka/entrypoint.sh',
  'usr/bin/ub': 'cub',
  'usr/bin/dub': 'cub'
}
/**
 * Files belong to appuser and the group root. They are group-writable, because Kubernetes may choose another user of
 * that group.
 */
const owned = { user: 1000, group: 0, mode: 0o775 }

function addTree(entries, from, to) {
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    if (entry.name.endsWith('.d.ts')) continue
    const [source, path] = [join(from, entry.name), `${to}/${entry.name}`]
    if (entry.isDirectory()) {
      entries.set(path, { folder: true })
      addTree(entries, source, path)
    } else entries.set(path, { source, mode: /(^|\/)bin\/|\/docker\/[a-z]+$|\.sh$/.test(path) ? 0o755 : 0o644 })
  }
}

/** Finds a program on the PATH of this machine. */
const find = (name) =>
  (process.env.PATH ?? '')
    .split(':')
    .map((folder) => join(folder, name))
    .find(existsSync)

function findLibraries(program) {
  const lines = execFileSync('ldd', [program], { encoding: 'utf8' }).split('\n')
  return lines.flatMap((line) => /(?:=> |^\s+)(\/\S+) \(0x/.exec(line)?.[1] ?? [])
}

/** Node, a shell, and what both need. */
function baseLayer() {
  const entries = new Map()
  const files = new Map([['usr/bin/node', process.execPath]])
  for (const name of programs) {
    const path = find(name)
    if (path !== undefined) files.set(`usr/bin/${name}`, path)
  }
  const libraries = new Set([...files.values()].flatMap(findLibraries))
  // Before version 2.34, glibc loads its libraries for name resolution at run time.
  const libc = [...libraries].find((path) => basename(path) === 'libc.so.6')
  if (libc === undefined)
    throw new Error(
      'Building the image without Docker requires Linux with glibc. On other systems, run: docker build -f deploy/Dockerfile .'
    )
  for (const name of ['libnss_files.so.2', 'libnss_dns.so.2', 'libresolv.so.2'])
    if (existsSync(join(dirname(libc), name))) libraries.add(join(dirname(libc), name))
  const kerberos = join(dirname(libc), 'libgssapi_krb5.so.2')
  if (existsSync(kerberos)) for (const path of [kerberos, ...findLibraries(kerberos)]) libraries.add(path)
  // The image has no ld.so.cache, so its loader searches only standard folders, such as that of libc.
  const placeOf = (path) => (basename(path).startsWith('ld-') ? path : join(dirname(libc), basename(path)))
  for (const path of libraries) files.set(placeOf(path).slice(1), path)
  for (const [path, source] of files) entries.set(path, { source: realpathSync(source), mode: 0o755 })
  entries.set('usr/bin/sh', { link: 'bash' })
  entries.set('bin', { link: 'usr/bin' })
  entries.set('tmp', { folder: true, mode: 0o1777 })
  // A runtime without privileges cannot create its mount points in a root that it does not own.
  for (const path of ['dev', 'proc', 'sys']) entries.set(path, { folder: true })
  entries.set('home/appuser', { folder: true, ...owned })
  entries.set('etc/passwd', {
    text: 'root:x:0:0:root:/root:/bin/bash\nappuser:x:1000:1000:appuser:/home/appuser:/bin/bash\n'
  })
  entries.set('etc/group', { text: 'root:x:0:\nappuser:x:1000:\n' })
  entries.set('etc/nsswitch.conf', { text: 'hosts: files dns\n' })
  return withFolders(entries)
}

function productLayer(built) {
  const entries = new Map()
  const { bin } = readManifest(built)
  addTree(entries, built, 'opt/odradek')
  const manifests = [built, join(built, 'node_modules/@odradek/schema-registry')].map(readManifest)
  for (const folder of findDependencies(manifests, { withOptional: true }))
    addTree(entries, folder, `opt/odradek/${relative(root, folder)}`)
  for (const [name, file] of Object.entries(bin)) {
    for (const folder of ['opt/kafka/bin', 'usr/bin']) {
      entries.set(`${folder}/${name}`, { link: join('/opt/odradek', file) })
    }
  }
  entries.set('opt/kafka/config', { folder: true })
  addTree(entries, join(built, 'config'), 'opt/kafka/config')
  addTree(entries, join(root, 'deploy/image'), '')
  for (const path of ['etc/kafka', 'etc/kafka/secrets', 'var/lib/kafka', 'var/lib/kafka/data', 'mnt/shared/config'])
    entries.set(path, { folder: true, ...owned })
  for (const path of ['etc/kafka/apply', 'etc/kafka/passwords']) entries.set(path, { folder: true })
  // Testcontainers starts a ZooKeeper here, and a new volume at Bitnami's path gets the owner of the folder in the
  // image.
  const volumes = ['var/lib/zookeeper', 'var/lib/zookeeper/data', 'bitnami', 'bitnami/kafka', 'bitnami/zookeeper']
  for (const path of volumes) entries.set(path, { folder: true, ...owned })
  for (const [path, link] of Object.entries(links)) entries.set(path, { link })
  // A module that is mounted anywhere in the container can import the packages.
  entries.set('node_modules/odradek', { link: '/opt/odradek' })
  entries.set('node_modules/@odradek', { link: '/opt/odradek/node_modules/@odradek' })
  const layer = new Map([...entries].map(([path, entry]) => [path.replace(/^\//, ''), entry]))
  for (const [path, entry] of layer)
    if (path.startsWith('etc/kafka/') || path.startsWith('opt/kafka/config'))
      layer.set(path, { ...entry, ...owned, mode: entry.mode === 0o644 ? 0o664 : 0o775 })
  return withFolders(layer)
}

/** Adds entries for missing parent folders, with the default owner and mode. */
function withFolders(entries) {
  for (const path of entries.keys()) {
    const folder = dirname(path)
    if (folder !== '.' && !entries.has(folder)) entries.set(folder, { folder: true })
  }
  return entries
}

/** The instructions of the last stage of deploy/Dockerfile that say how the image runs. */
function readRuntimeConfig() {
  const lines = readFileSync(join(root, 'deploy/Dockerfile'), 'utf8').split('\n')
  const of = (instruction) =>
    lines.flatMap((line) => (line.startsWith(`${instruction} `) ? [line.slice(instruction.length + 1)] : []))
  const words = (instruction) => of(instruction).flatMap((text) => text.trim().split(/\s+/))
  const names = (texts) => Object.fromEntries(texts.map((text) => [text, {}]))
  return {
    User: of('USER')[0],
    Env: of('ENV'),
    Cmd: JSON.parse(of('CMD')[0]),
    Labels: Object.fromEntries(of('LABEL').map((text) => text.split('='))),
    ExposedPorts: names(words('EXPOSE').map((port) => (port.includes('/') ? port : `${port}/tcp`))),
    Volumes: names(words('VOLUME')),
    WorkingDir: of('WORKDIR').at(-1)
  }
}

const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex')

/** The layout of OCI, and beside it the manifest that older versions of Docker read. */
function createArchive(layers, name) {
  /** @type {Map<string, { folder?: boolean, bytes?: Buffer }>} */
  const blobs = new Map([['blobs/sha256', { folder: true }]])
  const add = (bytes, mediaType) => {
    const digest = sha256(bytes)
    blobs.set(`blobs/sha256/${digest}`, { bytes })
    return { mediaType, digest: `sha256:${digest}`, size: bytes.length }
  }
  const type = (kind) => `application/vnd.oci.image.${kind}`
  const json = (value) => Buffer.from(JSON.stringify(value))
  const tars = layers.map((layer) => Buffer.concat([...tarOf(layer)]))
  const packed = tars.map((tar) => add(gzipSync(tar), type('layer.v1.tar+gzip')))
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const config = {
    created: new Date().toISOString(),
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    os: 'linux',
    config: readRuntimeConfig(),
    rootfs: { type: 'layers', diff_ids: tars.map((tar) => `sha256:${sha256(tar)}`) },
    history: [{ created_by: 'Node and a shell' }, { created_by: `odradek ${version}` }]
  }
  const described = add(json(config), type('config.v1+json'))
  const manifest = add(
    json({ schemaVersion: 2, mediaType: type('manifest.v1+json'), config: described, layers: packed }),
    type('manifest.v1+json')
  )
  const names = imageNames(name, version)
  const manifests = names.map(({ qualified, tag }) => ({
    ...manifest,
    annotations: { 'io.containerd.image.name': qualified, 'org.opencontainers.image.ref.name': tag }
  }))
  const RepoTags = names.map(({ tagged }) => tagged)
  const pathOf = ({ digest }) => `blobs/sha256/${digest.replace('sha256:', '')}`
  const index = { schemaVersion: 2, mediaType: type('index.v1+json'), manifests }
  return new Map([
    ...withFolders(blobs),
    ['oci-layout', { text: JSON.stringify({ imageLayoutVersion: '1.0.0' }) }],
    ['index.json', { bytes: json(index) }],
    ['manifest.json', { bytes: json([{ Config: pathOf(described), RepoTags, Layers: packed.map(pathOf) }]) }]
  ])
}

/** Writes the file system of the image to a folder. File owners are set only when root runs this. */
function layOut(layers, to) {
  mkdirSync(to, { recursive: true })
  for (const [path, { folder, link, mode, source, text = '', user = 0, group = 0 }] of layers
    .flatMap((layer) => [...layer])
    .sort(([a], [b]) => (a < b ? -1 : 1))) {
    const target = join(to, path)
    if (folder) mkdirSync(target, { recursive: true })
    else if (link !== undefined) symlinkSync(link, target)
    else writeFileSync(target, source === undefined ? text : readFileSync(source))
    if (process.getuid?.() === 0) lchownSync(target, user, group)
    if (link === undefined) chmodSync(target, mode ?? (folder ? 0o755 : 0o644))
  }
}

const { values } = parseArgs({
  options: {
    out: { type: 'string', default: join(root, 'dist/odradek-image.tar') },
    name: { type: 'string', default: 'odradek' },
    folder: { type: 'string' },
    built: { type: 'string' }
  }
})
if (process.platform !== 'linux') {
  console.error(
    'Building the image without Docker requires Linux. On other systems, run: docker build -t odradek -f deploy/Dockerfile .'
  )
  process.exit(1)
}
exitOnOldNode()
installMissing()
const built = mkdtempSync(join(tmpdir(), 'odradek-image-'))
try {
  await buildForImage(built, values.built)
  const layers = [baseLayer(), productLayer(built)]
  if (values.folder !== undefined) layOut(layers, resolve(values.folder))
  else {
    const out = resolve(values.out)
    mkdirSync(dirname(out), { recursive: true })
    await pipeline(Readable.from(tarOf(createArchive(layers, values.name))), createWriteStream(out))
    console.log(`docker load --input ${out}\ndocker run --publish 9092:9092 ${values.name}`)
  }
} finally {
  rmSync(built, { recursive: true })
}
