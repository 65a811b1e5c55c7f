// npm run release [-- --out FOLDER --allow-skipped]: builds the tarballs, the executable, the wheel, the Helm chart and the
// image of this version, and tries the files that it wrote. It needs Linux with glibc, Python, helm and unshare, and uploads nothing.
// It runs only after `npm test -- --all` has passed with the same sources.
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { exitOnOldNode } from '../../packages/programs/cli/bin/node-version.mjs'
import { installMissing, root } from '../setup.mjs'
import { packageChart } from './chart.mjs'

const STEP_TIMEOUT_MS = 10 * 60_000
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** Starts the broker that the arguments name, and prints the version and a record that went through it. */
const ROUND_TRIP = `set -e
"$@" >/dev/null &
odradek --version
for _ in $(seq 30); do odradek topic create trial >/dev/null 2>&1 && break; sleep 1; done
echo 'a record' | odradek produce trial
odradek consume trial --from-beginning -e -f '%v\\n'`

/** A network of its own frees port 9092, and the end of process 1 stops the broker. */
const NAMESPACES = ['--map-root-user', '--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc']

/** Returns what the program prints, and throws if it fails. */
function run(program, args, cwd = root) {
  const env = { ...process.env, PATH: `${dirname(process.execPath)}:${process.env.PATH}` }
  return execFileSync(program, args, { cwd, env, encoding: 'utf8', stdio: 'pipe', timeout: STEP_TIMEOUT_MS })
}

function requireText(output, wanted, what) {
  if (!output.includes(wanted)) throw new Error(`${what} does not say "${wanted}":\n${output}`)
}

/** Runs the shell lines `setUp` in new namespaces, and then the round trip behind the words of `prefix`. */
function tryRoundTrip(what, { folder, setUp, prefix, start }) {
  const script = ['ip link set lo up', ...setUp, 'exec "$@"'].join('\n')
  const roundTrip = [...prefix, 'bash', '-c', ROUND_TRIP, 'bash', ...start]
  const output = run('unshare', [...NAMESPACES, 'sh', '-ec', script, 'sh', ...roundTrip], folder)

  requireText(output, `odradek ${version} `, what)
  requireText(output, 'a record\n', what)
}

function releasePackages(out, work) {
  run('node', ['scripts/build/build.mjs', '--pack', '--out', join(work, 'built')])
  cpSync(join(work, 'built/packs'), out, { recursive: true })

  const folder = join(work, 'project')
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "private": true }\n')
  run('npm', ['install', '--no-audit', '--no-fund', join(out, `odradek-${version}.tgz`)], folder)

  tryRoundTrip('The installed package', {
    folder,
    setUp: ['PATH="$PWD/node_modules/.bin:$PATH"'],
    prefix: [],
    start: ['odradek', 'start']
  })
}

function releaseExecutable(out, work) {
  const archive = run('node', ['scripts/build/executable.mjs', '--built', join(work, 'built'), '--out', out]).trim()

  const folder = join(work, 'executable')
  mkdirSync(folder)
  run('tar', ['-xzf', archive, '--strip-components=1', '--no-same-owner'], folder)
  tryRoundTrip('The executable', { folder, setUp: ['PATH="$PWD/bin:$PATH"'], prefix: [], start: ['odradek', 'start'] })
}

function releaseWheel(out, work) {
  const wheel = run('node', ['scripts/build/wheel.mjs', '--built', join(work, 'built'), '--out', out]).trim()

  const folder = join(work, 'python')
  run('python3', ['-m', 'venv', folder])
  run(join(folder, 'bin/pip'), ['install', '--quiet', wheel, 'pytest'], folder)
  writeFileSync(join(folder, 'test_wheel.py'), 'def test_wheel(kafka):\n    kafka.create_topics(["trial"])\n')
  requireText(run(join(folder, 'bin/pytest'), ['test_wheel.py'], folder), '1 passed', 'The wheel')
}

/** The chart has a folder of its own, because its archive is named like that of the package. */
function releaseChart(out) {
  packageChart(join(out, 'chart'))

  const chart = join(out, 'chart', `odradek-${version}.tgz`)
  run('helm', ['lint', '--strict', chart])
  requireText(run('helm', ['template', 'trial', chart]), `odradek:${version}`, 'The chart')
}

function releaseImage(out, work) {
  const image = join(out, `odradek-image-${version}.tar`)
  run('node', ['scripts/build/image.mjs', '--built', join(work, 'built'), '--out', image])

  // Unpack the layers in their order, as an engine does.
  const folder = join(work, 'image')
  mkdirSync(join(folder, 'root'), { recursive: true })
  run('tar', ['-xf', image], folder)
  const [{ Config, RepoTags, Layers }] = JSON.parse(readFileSync(join(folder, 'manifest.json'), 'utf8'))
  for (const layer of Layers) run('tar', ['-xzf', layer, '--no-same-owner', '-C', 'root'], folder)
  requireText(RepoTags.join(' '), `odradek:${version}`, "The image's manifest")

  const { Env, Cmd } = JSON.parse(readFileSync(join(folder, Config), 'utf8')).config
  tryRoundTrip('The image', {
    folder,
    setUp: ['mount --rbind /dev root/dev', 'mount --rbind /proc root/proc', 'cp /etc/hosts root/etc'],
    prefix: ['chroot', 'root', 'env', '-i', ...Env],
    start: Cmd
  })
}

/** Writes SHA256SUMS, which `sha256sum --check` reads. */
function writeChecksums(out) {
  const files = readdirSync(out, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /\.(tgz|tar|tar\.gz|whl)$/.test(file)
  )
  const lines = files.sort().map((file) => {
    const bytes = readFileSync(join(out, file))
    return `${createHash('sha256').update(bytes).digest('hex')}  ${file}\n`
  })
  writeFileSync(join(out, 'SHA256SUMS'), lines.join(''))
  return files
}

const { values } = parseArgs({
  options: { out: { type: 'string', default: join(root, 'dist/release') }, 'allow-skipped': { type: 'boolean' } }
})
exitOnOldNode()
installMissing()
const fullSuite = spawnSync(process.execPath, [join(root, 'scripts/test/full-suite.ts'), ...process.argv.slice(2)], {
  stdio: 'inherit'
})
if (fullSuite.status !== 0) process.exit(1)

const missing = ['python3', 'helm', 'unshare', 'ip', 'chroot'].filter((program) => spawnSync(program, ['--help']).error)
if (missing.length > 0) {
  console.error(`A release needs these programs on the PATH: ${missing.join(', ')}`)
  process.exit(1)
}

run('node', ['scripts/generate/version.ts', '--check'])

// The files reach their folder only when all have passed.
const work = mkdtempSync(join(tmpdir(), 'odradek-release-'))
try {
  const staged = join(work, 'release')
  releasePackages(staged, work)
  releaseExecutable(staged, work)
  releaseWheel(staged, work)
  releaseChart(staged)
  releaseImage(staged, work)
  const files = writeChecksums(staged)

  const out = resolve(values.out)
  cpSync(staged, out, { recursive: true })
  console.log(`Odradek ${version} is built and tested:\n${files.map((file) => `  ${join(out, file)}\n`).join('')}`)
} finally {
  rmSync(work, { recursive: true })
}
