// The largest, deepest and most frequent requests to each route of a Connect worker, and of a broker's console and
// schema registry, with and without a login. Worker and brokers have heaps of 256 MB. All processes live and go on
// serving, and no turn of the worker's or the broker's event loop is long. Runs FUZZ_SECONDS (3) for each, in the order
// of FUZZ_SEED (1), or until all inputs are sent; FUZZ_ONLY is a regular expression for their names.
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { freePortWithQuorum } from '@odradek/testkit/ports'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { routes as registryRoutes } from '../../packages/services/registry-server/src/routes.ts'
import { freePort } from '../support/brokers.ts'

const seconds = Number(process.env.FUZZ_SECONDS ?? 3)
const seed = process.env.FUZZ_SEED ?? '1'
const only = new RegExp(process.env.FUZZ_ONLY ?? '')
const TURN_MS_MAX = 200
const ATTEMPTS_MAX = 3
const BASIC = 'org.apache.kafka.connect.rest.basic.auth.extension'
const CONNECT_ROUTES = [
  ...['/connector-plugins', '/connector-plugins/{a}/config', '/connectors', '/admin/loggers'].map(
    (path) => `GET ${path}`
  ),
  ...['', '/config', '/status', '/tasks', '/tasks/0/status', '/topics', '/offsets'].map(
    (path) => `GET /connectors/{a}${path}`
  ),
  ...['config', 'fence', 'topics/reset', 'pause', 'resume', 'stop'].map((path) => `PUT /connectors/{a}/${path}`),
  ...['tasks', 'restart', 'tasks/0/restart'].map((path) => `POST /connectors/{a}/${path}`),
  'POST /connectors',
  'PUT /connector-plugins/HttpSink/config/validate',
  'PUT /admin/loggers/{a}',
  'PATCH /connectors/{a}/config',
  'PATCH /connectors/{a}/offsets',
  'DELETE /connectors/{a}/offsets',
  'DELETE /connectors/{a}'
]

interface Input {
  readonly name: string
  readonly method: string
  readonly path: string
  readonly auth?: string | undefined
  readonly body?: () => string
  readonly connections: number
}

/** JSON of about `size` bytes. */
const BODIES: Record<string, (size: number) => string> = {
  'many values': (size) => `[${'{},'.repeat(size / 3)}0]`,
  'many fields': (size) => `{${Array.from({ length: size / 14 }, (_, index) => `"k${index}":"v"`)}}`,
  deep: (size) => `${'['.repeat(size / 2)}${']'.repeat(size / 2)}`,
  'a long text': (size) => JSON.stringify({ name: '${'.repeat(size / 2) }),
  'a long number': (size) => `{"name":${'9'.repeat(size)}}`
}

const nested = (depth: number, open: string, inner: string, close: string) =>
  open.repeat(depth) + inner + close.repeat(depth)
const many = (count: number, create: (index: number) => string) =>
  Array.from({ length: count }, (_, index) => create(index))

/** Schemas of at most about `size` bytes. */
const SCHEMAS: Record<string, [schemaType: string, create: (size: number) => string]> = {
  'a deep Avro schema': ['AVRO', (size) => nested(size / 60, '{"type":"array","items":', '"int"', '}')],
  'a wide Avro schema': [
    'AVRO',
    (size) =>
      `{"type":"record","name":"R","fields":[${many(size / 70, (index) => `{"name":"f${index}","type":"int"}`)}]}`
  ],
  'a deep JSON Schema': ['JSON', (size) => nested(size / 40, '{"not":', '{}', '}')],
  'a wide JSON Schema': ['JSON', (size) => `{"oneOf":[${many(size / 40, (index) => `{"const":${index}}`)}]}`],
  'a deep Protobuf schema': ['PROTOBUF', (size) => nested(size / 30, 'message M {', '', '}')],
  'a wide Protobuf schema': ['PROTOBUF', (size) => many(size / 40, (index) => `message M${index} {}`).join('')]
}
const SCHEMA_BODIES = Object.fromEntries(
  Object.entries(SCHEMAS).map(([name, [schemaType, create]]) => [
    name,
    (size: number) => JSON.stringify({ schemaType, schema: create(size) })
  ])
)

function inputsFor(route: string, bodyBytes: number, auth?: string, more: typeof BODIES = {}): Input[] {
  const [method, pattern] = route.split(' ')
  const pathWith = (name: string) => pattern.replace(/\{(partition|offset|id)\}/g, '0').replace(/\{\w+\}/g, name)
  const usual = { method, path: pathWith('topic'), auth, connections: 1 }
  const bodies = method === 'GET' ? [] : Object.entries({ ...BODIES, ...more })
  return [
    { ...usual, name: 'on many connections', connections: 60 },
    { ...usual, name: 'long names', path: pathWith('%E2%80%A6'.repeat(500)), connections: 8 },
    { ...usual, name: 'a long query', path: `${usual.path}?${'search=(a*)*b&'.repeat(1_000)}` },
    ...bodies.flatMap(([name, create]) => [
      { ...usual, name, body: () => create(bodyBytes) },
      { ...usual, name: `${name}, smaller and often`, body: () => create(bodyBytes / 50), connections: 20 }
    ])
  ].map((input) => ({ ...input, name: `${route}: ${input.name}${auth === undefined ? '' : ', with a password'}` }))
}

/** The status, or 0 for a closed connection. The body is not read, because it may be a stream without an end. */
function send(
  port: number,
  { method, path, auth }: Pick<Input, 'method' | 'path' | 'auth'>,
  body?: Buffer
): Promise<number> {
  const headers = { 'content-type': 'application/json', 'content-length': body?.length ?? 0 }
  return new Promise((resolve) => {
    const outgoing = request({ host: '127.0.0.1', port, method, path, auth, headers, agent: false }, (response) => {
      resolve(response.statusCode ?? 0)
      outgoing.destroy()
    })
    outgoing.on('error', () => resolve(0)).end(body)
  })
}

const folder = mkdtempSync(join(tmpdir(), 'odradek-hostile-'))
const children: ChildProcess[] = []
const workerPort = await freePort()
/** What the processes have written to their standard error. */
let errorOutput = ''

interface Node {
  readonly broker: ChildProcess
  readonly kafkaPort: number
  readonly consolePort: number
  readonly registryPort: number
  /** The login of its console and registry. */
  readonly auth: string | undefined
}

let open: Node
let secured: Node

function start(program: string, args: string[], variables = {}): ChildProcess {
  const execArgv = ['--max-old-space-size=256', '--import', join(import.meta.dirname, 'loop-probe.ts')]
  const path = join(import.meta.dirname, '../../packages', program)
  const child = fork(path, args, {
    execArgv,
    env: { ...process.env, ...variables },
    stdio: ['ignore', 'ignore', 'pipe', 'ipc']
  })
  child.stderr?.on('data', (text) => {
    errorOutput += text
  })
  children.push(child)
  return child
}

async function takeTurnMs(child: ChildProcess): Promise<number> {
  assert.ok(child.connected, 'the process has ended')
  const done = new AbortController()
  child.send('take', () => undefined)
  const ended = once(child, 'exit', done).then(() => assert.fail(`the process has ended: ${errorOutput}`))
  return (await Promise.race([once(child, 'message', done), ended]).finally(() => done.abort()))[0]
}

async function fuzz(
  t: TestContext,
  child: ChildProcess,
  port: number,
  all: readonly Input[],
  isServing: () => Promise<void>
) {
  const prng = createPrng(seed)
  const inputs = all
    .filter(({ name }) => only.test(name))
    .map((input) => ({ ...input, order: prng.below(1 << 30) }))
    .sort((a, b) => a.order - b.order)
  const endMs = performance.now() + seconds * 1000
  const turns: { name: string; ms: number }[] = []
  for (const input of inputs) {
    if (performance.now() > endMs) break
    const body = input.body && Buffer.from(input.body())
    let ms = Number.POSITIVE_INFINITY
    for (let attempts = 0; attempts < ATTEMPTS_MAX && ms > TURN_MS_MAX; attempts++) {
      await takeTurnMs(child)
      await Promise.all(Array.from({ length: input.connections }, () => send(port, input, body)))
      await eventually(isServing, 60_000).catch((cause) => assert.fail(`${input.name}: ${cause}`))
      ms = Math.min(ms, await takeTurnMs(child))
    }
    // A console or registry that has ended starts again, and serves as if nothing had happened.
    assert.doesNotMatch(errorOutput, /has exited/, `${input.name}: ${errorOutput}`)
    turns.push({ name: input.name, ms })
  }
  const longest = turns.sort((a, b) => b.ms - a.ms).slice(0, 10)
  t.diagnostic(`${turns.length} of ${inputs.length} inputs; the longest turns:`)
  for (const { name, ms } of longest) t.diagnostic(`${Math.round(ms)} ms: ${name}`)
  assert.deepEqual(
    longest.filter(({ ms }) => ms > TURN_MS_MAX),
    []
  )
}

const isServingAt = (port: number, path: string, auth: string | undefined) => async () =>
  assert.equal(await send(port, { method: 'GET', path, auth }), 200)

async function startNode(settings: readonly string[], auth?: string): Promise<Node> {
  const [kafkaPort, consolePort, registryPort] = [await freePortWithQuorum(), await freePort(), await freePort()]
  const overrides = [...settings, `odradek.schema.registry.listener=127.0.0.1:${registryPort}`]
  const options = ['--ephemeral', '--port', `${kafkaPort}`, '--console', `${consolePort}`]
  const broker = start('programs/odradek/bin/odradek.mjs', [
    'start',
    ...options,
    ...overrides.flatMap((each) => ['--override', each])
  ])
  await eventually(isServingAt(consolePort, '/api/topics', auth), 120_000)
  await send(consolePort, { method: 'POST', path: '/api/topics', auth }, Buffer.from('{"name":"topic"}'))
  return { broker, kafkaPort, consolePort, registryPort, auth }
}

before(async () => {
  open = await startNode([])
  secured = await startNode(
    [
      'listeners=PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms=PLAIN',
      'listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret" user_late="secret";'
    ],
    'admin:secret'
  )
})
after(async () => {
  const running = children.filter(({ connected }) => connected)
  await Promise.all(running.map((child) => child.kill('SIGKILL') && once(child, 'exit')))
  rmSync(folder, { recursive: true, force: true })
})

const options = { timeout: (seconds + 600) * 1000 }

test(`no request crashes or stalls a Connect worker, FUZZ_SEED=${seed}`, options, async (t) => {
  const [users, jaas, file] = ['users', 'jaas.conf', 'worker.properties'].map((name) => join(folder, name))
  writeFileSync(users, 'admin: secret\n')
  writeFileSync(jaas, `KafkaConnect { ${BASIC}.PropertyFileLoginModule required file="${users}"; };`)
  const lines = [
    `bootstrap.servers=127.0.0.1:${open.kafkaPort}`,
    'group.id=workers',
    `listeners=http://127.0.0.1:${workerPort}`,
    `rest.extension.classes=${BASIC}.BasicAuthSecurityRestExtension`,
    ...['key', 'value'].map((kind) => `${kind}.converter=org.apache.kafka.connect.storage.StringConverter`),
    ...['config', 'offset', 'status'].map(
      (kind) => `${kind}.storage.topic=${kind}\n${kind}.storage.replication.factor=1`
    )
  ]
  writeFileSync(file, lines.join('\n'))
  const worker = start('programs/cli/bin/connect-distributed.mjs', [file], {
    KAFKA_OPTS: `-Djava.security.auth.login.config=${jaas}`
  })
  const auth = 'admin:secret'
  const isServing = async () => assert.equal(await send(workerPort, { method: 'GET', path: '/health', auth }), 200)
  await eventually(isServing, 120_000)
  const inputs = CONNECT_ROUTES.flatMap((route) =>
    [undefined, auth].flatMap((login) => inputsFor(route, 10_000_000, login))
  )
  await fuzz(t, worker, workerPort, inputs, isServing)
  worker.kill('SIGKILL')
})

for (const hasLogin of [false, true]) {
  const variant = `${hasLogin ? 'with' : 'without'} a login, FUZZ_SEED=${seed}`
  const logins = hasLogin ? [undefined, 'admin:secret'] : [undefined]

  test(`no request crashes the console or stalls its broker, ${variant}`, options, async (t) => {
    const { broker, consolePort, auth } = hasLogin ? secured : open
    const description = await fetch(`http://127.0.0.1:${open.consolePort}/api/openapi.json`)
    const { paths } = (await description.json()) as { paths: Record<string, object> }
    const routes = Object.entries(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`)
    )
    assert.ok(routes.length > 30)
    // Without the topic, most routes would have nothing to do.
    const inputs = routes
      .map((route) => route.replace(/^(DELETE \/api\/topics\/)\{topic\}$/, '$1other'))
      .flatMap((route) => logins.flatMap((login) => inputsFor(route, 2_000_000, login)))
    await fuzz(t, broker, consolePort, inputs, isServingAt(consolePort, '/api/topics', auth))
  })

  test(`no request crashes the schema registry or stalls its broker, ${variant}`, options, async (t) => {
    const { broker, registryPort, auth } = hasLogin ? secured : open
    const isServing = isServingAt(registryPort, '/subjects', auth)
    await eventually(isServing, 120_000)
    const inputs = registryRoutes.flatMap(([method, path]) => {
      const route = `${method} /${path.replace(/(?<=(ids|versions)\/)\*/, '1').replaceAll('*', '{subject}')}`
      return logins.flatMap((login) => inputsFor(route, 2_000_000, login, method === 'POST' ? SCHEMA_BODIES : {}))
    })
    await fuzz(t, broker, registryPort, inputs, isServing)
  })
}

test('wrong passwords under many names do not keep another user of their address out', options, async () => {
  const { consolePort } = secured
  const route = { method: 'GET', path: '/api/topics' }
  const statuses = new Set<number>()
  // The broker delays most refusals for seconds, so only the first is awaited.
  const guesses = many(180, (index) => `guess${index % 9}:${index}`).map(async (auth) =>
    statuses.add(await send(consolePort, { ...route, auth }))
  )
  await Promise.race(guesses)
  assert.equal(await send(consolePort, { ...route, auth: 'late:secret' }), 200)
  // The console gives up on a refusal that is delayed for ten seconds.
  statuses.delete(504)
  assert.deepEqual([...statuses], [401])
})
