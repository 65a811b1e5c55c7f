// The single executable, unpacked from its archive, with nothing but its own folder on the PATH.
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { VERSION } from '@odradek/base'
import { eventually } from '@odradek/testkit'
import { freePort, temporaryDir } from '../support/brokers.ts'
import { sharedBuild } from '../support/shared-build.ts'
import { repositoryRoot } from '../support/toolchains.ts'

const WAIT_MS = 60_000
const TASK_MEMORY_MB = 400
/** The stop command reaches every server of the machine that has this id. */
const NODE_ID = 100_000_000 + process.pid * 100

const folder = temporaryDir('executable')
const file = (name: string): string => join(folder, name)
const env = { PATH: file('bin'), HOME: folder, LD_LIBRARY_PATH: process.env.LD_LIBRARY_PATH }

/** Reports the limits of its process. It imports Odradek, which is not installed beside it. */
const CONNECTOR = `
import { once } from 'node:events'
import { getHeapStatistics } from 'node:v8'
import { RetriableError } from 'odradek/connect'
export default {
  type: 'source',
  name: 'limits',
  version: new RetriableError().name,
  async *read({ signal }) {
    const value = JSON.stringify({ heapMb: getHeapStatistics().heap_size_limit / 2 ** 20, options: process.env.NODE_OPTIONS })
    yield { value, partition: {}, offset: {} }
    if (!signal.aborted) await once(signal, 'abort')
  }
}`

const DECLARATIONS = `
import { json, topic } from 'odradek'
export const refunds = topic('refunds', { value: json<{ total: number }>() })`

function write(name: string, ...lines: string[]): string {
  mkdirSync(dirname(file(name)), { recursive: true })
  writeFileSync(file(name), lines.join('\n'))
  return name
}

const running = new Set<ChildProcess>()

function start(line: string, variables = {}) {
  const [command, ...args] = line.split(' ')
  const child = spawn(command, args, { cwd: folder, env: { ...env, ...variables } })
  running.add(child)
  child.once('exit', () => running.delete(child))
  return child
}

async function attempt(line: string, input = '') {
  const child = start(line)
  using _deadline = setTimeout(() => child.kill('SIGKILL'), WAIT_MS)
  child.stdin.end(input)
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  return { code, stdout, output: stdout + stderr }
}

async function run(line: string, input?: string): Promise<string> {
  const { code, stdout, output } = await attempt(line, input)
  assert.equal(code, 0, `${line}\n${output}`)
  return stdout
}

/** Starts a server, and waits until it prints `ready`. */
async function serve(line: string, ready: RegExp, variables = {}) {
  const child = start(line, variables)
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
  await eventually(() => assert.ok(ready.test(output) || child.exitCode !== null, output), WAIT_MS)
  assert.match(output, ready)
  return { child, closed, output: () => output }
}

describe('the executable', { skip: process.platform !== 'linux' }, () => {
  let cluster: Awaited<ReturnType<typeof serve>>
  let brokers = ''
  let admin = ''

  before(async () => {
    const script = join(repositoryRoot, 'scripts/build/executable.mjs')
    const build = [script, '--built', sharedBuild(), '--out', folder]
    const archive = execFileSync(process.execPath, build, { encoding: 'utf8' }).trim()
    execFileSync('tar', ['-xzf', archive, '--strip-components=1'], { cwd: folder })

    cluster = await serve('odradek start --secure --cores 2 --port 0 --console 0', /Ctrl-C/)
    brokers = /bootstrap server +(\S+)/.exec(cluster.output())?.[1] ?? ''
    admin = `--bootstrap-server ${brokers} --command-config data-secure/admin.properties`
  })

  after(async () => {
    await Promise.all([...running].map((child) => child.kill() && once(child, 'exit')))
    rmSync(folder, { recursive: true })
  })

  test('has every command as a link and as its first argument, and the licences of its parts', async () => {
    const { bin } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'))
    for (const name of [...Object.keys(bin).map((command) => `bin/${command}`), 'LICENSE', 'NOTICE'])
      assert.ok(existsSync(file(name)), name)
    assert.ok((await run('odradek --version')).startsWith(`odradek ${VERSION} `))
    assert.match(await run('odradek kafka-topics --version'), /^4\.\d/)
    assert.match(cluster.output(), /^ {2}kafka-topics\.sh /m)

    const licenses = readFileSync(file('THIRD-PARTY-LICENSES'), 'utf8')
    for (const part of [/^Node\.js is licensed/m, /^- OpenSSL/m, /^pg \d/m, /^@koromix\/koffi-linux/m])
      assert.match(licenses, part)
  })

  test("serves a secured cluster to Kafka's commands", async () => {
    cpSync(file('data-secure'), file('second-secure'), { recursive: true })
    const joining = `--join ${brokers.split(',')[0]} --port ${await freePort()}`
    await serve(`odradek start --secure --data second --console off ${joining}`, /Ctrl-C/)
    await run(`kafka-topics.sh ${admin} --create --topic orders --replication-factor 2`)
    await run(`kafka-configs ${admin} --alter --user alice --add-config SCRAM-SHA-512=[password=alice-secret]`)
    await run(`kafka-acls ${admin} --add --allow-principal User:alice --producer --topic orders`)
    const login = readFileSync(file('data-secure/admin.properties'), 'utf8')
    const scram =
      'org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="alice-secret";'
    write('alice', login, 'sasl.mechanism=SCRAM-SHA-512', `sasl.jaas.config=${scram}`)
    const alice = `--bootstrap-server ${brokers} --command-config alice --topic orders`

    await run(`kafka-console-producer ${alice}`, 'tea\n')
    assert.equal(await run(`kafka-console-consumer ${admin} --topic orders --from-beginning --max-messages 1`), 'tea\n')
    assert.match((await attempt(`kafka-console-consumer ${alice} --max-messages 1`)).output, /AuthorizationException/)
  })

  test('serves the console and the schema registry, and applies a module in TypeScript', async () => {
    assert.match(
      await run(`odradek apply ${write('topics.ts', DECLARATIONS)} ${admin.replace('--bootstrap-server', '-b')}`),
      /refunds/
    )
    assert.match(await run(`kafka-topics ${admin} --list`), /^refunds$/m)

    const address = (label: string) => new RegExp(`^ +${label}  +(\\S+)`, 'm').exec(cluster.output())?.[1]
    const [, password] = /password="(.*)"/.exec(readFileSync(file('data-secure/admin.properties'), 'utf8')) ?? []
    const options = ['--silent', '--fail-with-body', '--cacert', file('data-secure/ca.pem'), '-u', `admin:${password}`]
    const get = (url: string) => execFileSync('curl', [...options, url], { encoding: 'utf8', timeout: WAIT_MS })
    assert.match(get(`${address('console')}/api/topics`), /refunds/)
    assert.equal(get(`${address('schema registry')}/subjects`), '[]')
  })

  const writeWorker = (...lines: string[]): string => {
    const login = readFileSync(file('data-secure/admin.properties'), 'utf8').match(/^(security|sasl|ssl)\..*/gm) ?? []
    return write(
      'worker',
      `bootstrap.servers=${brokers}`,
      ...['', 'producer.', 'consumer.', 'admin.'].flatMap((prefix) => login.map((line) => prefix + line)),
      'key.converter=StringConverter',
      'value.converter=StringConverter',
      'offset.storage.file.filename=offsets',
      ...lines
    )
  }

  test("runs Connect, with a plug-in's task under its heap limit", async () => {
    const rest = `http://127.0.0.1:${await freePort()}`
    const files = [
      writeWorker(
        `listeners=${rest}`,
        `plugin.path=${write('connector.mjs', CONNECTOR)}`,
        `odradek.task.memory.max.bytes=${TASK_MEMORY_MB * 2 ** 20}`
      ),
      write('source', 'name=source', 'connector.class=limits', 'topic=limits'),
      write('sink', 'name=sink', 'connector.class=FileStreamSink', 'topics=limits', 'file=limits.json')
    ]
    await run(`kafka-topics ${admin} --create --topic limits`)
    const options = '--max-old-space-size=2000'
    const worker = await serve(`connect-standalone ${files.join(' ')}`, /Kafka Connect started/, {
      NODE_OPTIONS: options
    })

    const readReport = () => JSON.parse(readFileSync(file('limits.json'), 'utf8'))
    await eventually(() => assert.doesNotThrow(readReport, worker.output()), WAIT_MS)
    // The heap gets three quarters of the memory, and V8 adds up to 192 MB for its young generation.
    assert.ok(readReport().heapMb <= TASK_MEMORY_MB * 0.75 + 192, JSON.stringify(readReport()))
    assert.equal(readReport().options, options)

    const validate = async (config: Record<string, string>): Promise<string> => {
      const url = `${rest}/connector-plugins/${config['connector.class']}/config/validate`
      const request = { method: 'PUT', headers: { 'content-type': 'application/json' } }
      const response = await fetch(url, { ...request, body: JSON.stringify({ name: 'a', topics: 'a', ...config }) })
      const { configs } = (await response.json()) as { configs: { value: { errors: string[] } }[] }
      return configs.flatMap(({ value }) => value.errors).join('\n')
    }
    const unused = `127.0.0.1:${await freePort()}`
    const database = { 'connection.url': `jdbc:postgresql://${unused}/shop`, 'connection.user': 'shop' }
    assert.equal(await validate({ 'connector.class': 'PostgresSink', ...database }), '')

    // The executable has the libraries for Parquet, but not AWS's. It finds that one once it is installed beside it.
    const s3 = {
      'connector.class': 'S3Sink',
      's3.bucket.name': 'shop',
      's3.region': 'us-east-1',
      'store.url': `http://${unused}`,
      'format.class': 'ParquetFormat',
      'flush.size': '1'
    }
    assert.match(await validate(s3), /npm install @aws-sdk\/credential-providers/)
    worker.child.kill()
    assert.equal((await worker.closed)[0], 0, worker.output())

    write('node_modules/@aws-sdk/credential-providers/package.json', '{ "main": "index.js" }')
    write('node_modules/@aws-sdk/credential-providers/index.js')
    const restarted = await serve(`connect-standalone ${files[0]}`, /Kafka Connect started/)
    assert.equal(await validate(s3), '')
    restarted.child.kill()
  })

  test('names the package that a plug-in lacks', async () => {
    for (const plugin of ['absent-package', write('importer.mjs', "import 'absent-package'")]) {
      const { code, output } = await attempt(`connect-standalone ${writeWorker(`plugin.path=${plugin}`)}`)
      assert.notEqual(code, 0)
      assert.match(output, /package '?absent-package/)
    }
  })

  test('stops a server with kafka-server-stop, in the foreground and as a daemon', async () => {
    const [port, controller] = [await freePort(), await freePort()]
    const settings = write(
      'server.properties',
      'process.roles=broker,controller',
      `node.id=${NODE_ID}`,
      'log.dirs=single',
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controller}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=127.0.0.1:${controller}`
    )
    const id = (await run('kafka-storage.sh random-uuid')).trim()
    await run(`kafka-storage.sh format --standalone --cluster-id=${id} --config ${settings}`)
    const stop = `kafka-server-stop.sh --node-id=${NODE_ID}`

    const server = await serve(`kafka-server-start.sh ${settings}`, /Kafka Server started/)
    await run(stop)
    await server.closed

    await run(`kafka-server-start.sh -daemon ${settings}`)
    try {
      assert.match(await run(`kafka-cluster.sh cluster-id --bootstrap-server 127.0.0.1:${port}`), new RegExp(id))
    } finally {
      await run(stop)
    }
    await eventually(() => assert.rejects(run(stop)), WAIT_MS)
  })

  test('runs a command beside a temporary broker', async () => {
    assert.match(await run('odradek exec -- odradek topic create trial'), /created trial/)
  })
})
