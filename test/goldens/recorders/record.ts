// Records the files of test/goldens again with Apache Kafka. It needs JDK 17, Maven, Python 3 and bash; ../README.md
// has the names.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { gunzipSync, gzipSync } from 'node:zlib'
import { withHelpOutline } from '../../../packages/programs/cli/test/support/help-outline.ts'
import { recordersClassPath } from '../../support/toolchains.ts'

const here = import.meta.dirname
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seed: { type: 'string', default: '1' }, port: { type: 'string', default: '19510' } }
})
const { seed, port } = values
const [folder, ...names] = positionals
const bootstrap = `localhost:${port}`
/** Holds the classes, the brokers' directories and the input files. */
let work = ''

const out = (file: string): string => resolve(folder, file)
const logDir = (broker: string): string => join(work, broker, 'data')

function run(command: string, args: readonly string[], env: Record<string, string> = {}): void {
  execFileSync(command, args, { cwd: work, stdio: 'inherit', env: { ...process.env, ...env } })
}

const java = (...args: string[]): void => run('java', ['-XX:TieredStopAtLevel=1', '-Dlog.level=ERROR', ...args])
const python = (script: string, ...args: string[]): void =>
  run('python3', ['-B', join(here, 'python', script), ...args])

interface BrokerOptions {
  readonly clusterId?: string
  readonly properties?: readonly string[]
  readonly formatArguments?: string
}

function startBroker(name: string, options: BrokerOptions = {}): void {
  const { clusterId = 'Z29sZGVuLWNsdXN0ZXItMQ', properties = [], formatArguments = '' } = options
  const file = join(work, `${name}.properties`)
  writeFileSync(file, properties.map((line) => `${line}\n`).join(''))
  run(join(here, 'broker.sh'), ['start', name, file], { CLUSTER: clusterId, FORMAT: formatArguments })
}

const endBroker = (how: 'stop' | 'kill', name: string): void => run(join(here, 'broker.sh'), [how, name])

/** Archives the log directory of a stopped broker, and records what Apache Kafka reads from a copy of it. */
function archive(name: string, options: BrokerOptions & { readonly isRecovered?: boolean } = {}): void {
  run('tar', ['--format=ustar', '-czf', out(`log-dir-${name}.tar.gz`), '-C', join(work, name), 'data'])
  const reader = `${name}-reader`
  cpSync(logDir(name), logDir(reader), { recursive: true, preserveTimestamps: true })
  startBroker(reader, options)
  java(
    'LogDirectories',
    'expect',
    bootstrap,
    out(`expected-${name}.json.gz`),
    logDir(options.isRecovered ? reader : name)
  )
  endBroker('stop', reader)
}

/** Unpacks log-dir-clean: the new recording if there is one, else the committed one. */
function unpackCleanLogDir(): string {
  const file = 'log-dir-clean.tar.gz'
  const target = mkdtempSync(join(work, 'unpacked-'))
  run('tar', ['-xzf', existsSync(out(file)) ? out(file) : join(here, '..', file), '-C', target])
  return join(target, 'data')
}

const recordings: Readonly<Record<string, () => void | Promise<void>>> = {
  tables: () => java('Tables', out('tables.json')),
  messages: () => java('Messages', seed, out('messages.ndjson.gz'), dirname(recordersClassPath())),
  batches() {
    java('Batches', seed, ...['', '-corrupt', '-validator'].map((kind) => out(`record-batches${kind}.ndjson.gz`)))
  },
  hashing: () => java('Assignors', seed, out('hashing.ndjson.gz'), out('assignors.ndjson.gz')),
  streams() {
    python('topologies.py', 'topologies.json')
    const files = [out('streams-describe.ndjson.gz'), out('streams-traces.ndjson.gz')]
    java('StreamsTopologies', 'topologies.json', seed, ...files, join(work, 'state'))
    java('StreamsSerdes', seed, out('streams-serdes.ndjson'))
  },
  connect: () => java('Connect', seed, `${out('.')}/`),
  'connect-worker': () => python('connect_worker.py', out('.')),
  'log-dir-clean'() {
    startBroker('clean')
    java('LogDirectories', 'fill', bootstrap, seed)
    endBroker('stop', 'clean')
    archive('clean')
  },
  'log-dir-clean-acl'() {
    const options = {
      clusterId: 'Z29sZGVuLWNsdXN0ZXItMg',
      properties: [
        'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users=User:ANONYMOUS'
      ],
      formatArguments: '--standalone --add-scram SCRAM-SHA-256=[name=admin,password=admin-secret]'
    }
    startBroker('clean-acl', options)
    java('LogDirectories', 'fillacl', bootstrap)
    endBroker('stop', 'clean-acl')
    archive('clean-acl', options)
  },
  async 'log-dir-unclean'() {
    startBroker('unclean', { properties: ['log.flush.offset.checkpoint.interval.ms=5000'] })
    const writer = spawn('java', ['LogDirectories', 'unclean', bootstrap, seed], { stdio: 'inherit' })
    const exited = once(writer, 'exit')
    try {
      await sleep(20_000)
      endBroker('kill', 'unclean')
    } finally {
      writer.kill('SIGKILL')
      await exited
    }
    cpSync(logDir('unclean'), logDir('torn'), { recursive: true, preserveTimestamps: true })
    python('damage.py', logDir('torn'))
    for (const name of ['unclean', 'torn']) archive(name, { isRecovered: true })
  },
  'dump-log'() {
    python('dump_log.py', unpackCleanLogDir(), out('dump-log.ndjson.gz'))
    removeHelpProse(out('dump-log.ndjson.gz'))
  },
  commands() {
    const transcripts = out('cli-transcripts.ndjson')
    python('commands.py', transcripts)
    python('metadata_shell.py', unpackCleanLogDir(), transcripts)
    python('input_files.py', transcripts, join(work, 'commands'))
    removeHelpProse(transcripts)
  }
}

/** Keeps only the options, arguments and defaults of each recorded help. */
function removeHelpProse(file: string): void {
  const isCompressed = file.endsWith('.gz')
  const bytes = readFileSync(file)
  const text = (isCompressed ? gunzipSync(bytes) : bytes).toString().replace(/^[^\n]+/gm, (line) => {
    const run = JSON.parse(line)
    const outlined = withHelpOutline(run.args, run)
    return outlined.stdout === run.stdout && outlined.stderr === run.stderr ? line : JSON.stringify(outlined)
  })
  writeFileSync(file, isCompressed ? gzipSync(text, { level: 9 }) : text)
}

/** A recorder that failed leaves its servers running. */
function killServers(): void {
  for (const file of globSync('*/pid', { cwd: work })) {
    try {
      process.kill(Number(readFileSync(join(work, file), 'utf8')), 'SIGKILL')
    } catch (error) {
      if ((error as { code?: string }).code !== 'ESRCH') throw error
    }
  }
}

if (folder === undefined || names.some((name) => !Object.hasOwn(recordings, name))) {
  console.error(
    `Usage: npm run record -- FOLDER [NAME…] [--seed N] [--port N]\nNames: ${Object.keys(recordings).join(' ')}`
  )
  process.exit(2)
}
const jars = recordersClassPath()
mkdirSync(folder, { recursive: true })
work = mkdtempSync(join(tmpdir(), 'odradek-recorders-'))
const classes = join(work, 'classes')
Object.assign(process.env, { WORK: work, PORT: port, CLASSPATH: classes + delimiter + jars, LC_ALL: 'C.UTF-8' })
try {
  const sources = globSync(join(here, 'java/*.java'))
  run('javac', ['-nowarn', '-proc:none', '-encoding', 'UTF-8', '-d', classes, ...sources])
  cpSync(join(here, 'java/log4j2.xml'), join(classes, 'log4j2.xml'))
  for (const [name, record] of Object.entries(recordings))
    if (names.length === 0 || names.includes(name)) await record()
} finally {
  killServers()
  rmSync(work, { recursive: true, force: true, maxRetries: 3 })
}
