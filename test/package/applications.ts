// Builds and runs the small applications of fixtures/applications, and those of the guides for Next.js and NestJS, in
// one installation.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { VERSION } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { saveFiles } from '../house/transcript.ts'
import { type BrokerProcess, startBroker, temporaryDir } from '../support/brokers.ts'
import { otherRuntimes, repositoryRoot, toolchain, unsupportedNodes } from '../support/toolchains.ts'

/** The 5 s of Jest and Vitest are too few for a busy machine. */
const PATIENCE = '--testTimeout=60000'

interface Project {
  readonly folder: string
  readonly packs: string
  readonly brokers: string
  readonly env: NodeJS.ProcessEnv
  readonly runtimes: ReturnType<typeof otherRuntimes>
}

async function run({ folder, env }: Project, program: string, ...args: string[]): Promise<string> {
  const options = { cwd: folder, env, timeout: 480_000, maxBuffer: 16 * 2 ** 20 }
  const { stdout } = await promisify(execFile)(program, args, options).catch((error) =>
    assert.fail(`${error.message}${error.stdout}`)
  )
  return stdout.trim()
}

async function sends(project: Project, file: string, topic: string): Promise<void> {
  assert.equal(await run(project, 'node', file, project.brokers, topic), '0 1')
}

/** The service of the guide for NestJS handles an order, and has committed it and left its group after SIGTERM. */
async function mailsForAnOrder({ folder, env, brokers }: Project, file: string): Promise<void> {
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  await admin.createTopics([{ name: 'new-orders', numPartitions: 1 }])
  await kafka.producer().send('new-orders', { value: '{"email":"ann@example.com"}' })

  const service = spawn('node', [file], { cwd: folder, env: { ...env, KAFKA_BROKERS: brokers } })
  const closed = once(service, 'close')
  let output = ''
  for (const stream of [service.stdout, service.stderr]) stream.on('data', (chunk) => (output += chunk))
  try {
    await eventually(() => assert.match(output, /^Sent to ann@example\.com$/m), 120_000)
  } finally {
    service.kill('SIGTERM')
    await closed
  }

  const groups = await admin.describeConsumerGroups(['orders-server'])
  assert.equal(groups.get('orders-server')?.groupState, 'Empty', output)
  const committed = await kafka
    .consumer({ groupId: 'orders-server' })
    .committed([{ topic: 'new-orders', partition: 0 }])
  assert.equal(committed.get('new-orders-0')?.offset, 1, output)
}

const esbuild = (project: Project, ...args: string[]) => run(project, 'esbuild', '--bundle', '--platform=node', ...args)

const applications: Record<string, (project: Project) => Promise<unknown>> = {
  async 'the guide for Next.js passes its Jest test, builds and sends'(outer) {
    const project = { ...outer, folder: join(outer.folder, 'shop') }
    const guide = readFileSync(join(repositoryRoot, 'docs/start/nextjs.md'), 'utf8')
    for (const [, name, code] of guide.matchAll(/^```js\n\/\/ (\S+)\n([\s\S]*?)^```$/gm)) {
      mkdirSync(dirname(join(project.folder, name)), { recursive: true })
      writeFileSync(join(project.folder, name), code)
    }
    await run(project, 'jest', PATIENCE)
    await run(project, 'next', 'build')
    const env = { ...project.env, KAFKA_BROKERS: project.brokers }
    const server = spawn('next', ['start', '--hostname', '127.0.0.1', '--port', '0'], { cwd: project.folder, env })
    const closed = once(server, 'close')
    let output = ''
    for (const stream of [server.stdout, server.stderr]) stream.on('data', (chunk) => (output += chunk))
    try {
      await eventually(() => assert.match(output, /Ready/), 60_000)
      const url = `${/http:\/\/127\.0\.0\.1:\d+/.exec(output)}/orders`
      const response = await fetch(url, { method: 'POST', body: '{"id":"o-1","total":3}' })
      assert.equal(await response.text(), '{"offset":0}', output)
    } finally {
      server.kill('SIGKILL')
      await closed
    }
  },

  async "TypeScript 5 compiles for commonjs, and webpack's bundle of the result sends"(project) {
    await run(project, 'tsc', '--outDir', 'out/commonjs')
    const out = temporaryDir('webpack')
    assert.equal(await run(project, 'node', 'webpack.cjs', out), '[]')
    await sends(project, join(out, 'main.js'), 'webpack')
  },

  async 'TypeScript 5 compiles CommonJS for node16, NestJS responds to a request, and its guide runs'(project) {
    saveFiles(readFileSync(join(repositoryRoot, 'docs/start/nestjs.md'), 'utf8'), project.folder)
    const settings = '--module node16 --strict --skipLibCheck --types node --experimentalDecorators'.split(' ')
    await run(project, 'tsc', ...settings, '--outDir', 'out/node16', 'main.ts', 'nest.mts', 'orders.mts')
    await sends(project, 'out/node16/main.js', 'node16')
    assert.equal(await run(project, 'node', 'out/node16/nest.mjs'), '{ sum: 6 }')
    await mailsForAnOrder(project, 'out/node16/orders.mjs')
  },

  async "TypeScript 5 compiles for a bundler, and Vite's server build sends"(project) {
    await run(project, 'tsc', '--noEmit', '--module', 'esnext', '--moduleResolution', 'bundler', '--types', 'node')
    await run(project, 'vite', 'build', '--ssr', 'main.ts')
    await sends(project, 'dist/main.mjs', 'vite')
  },

  async "esbuild's bundles send without node_modules"(project) {
    for (const [format, name] of Object.entries({ cjs: 'lambda.cjs', esm: 'lambda.mjs' })) {
      const file = join(temporaryDir('esbuild'), name)
      await esbuild(project, 'main.ts', '--minify', `--format=${format}`, `--outfile=${file}`)
      await sends(project, file, format)
    }
  },

  async "esbuild's bundles contain working schema registry serdes"(project) {
    for (const [format, name] of Object.entries({ cjs: 'serdes.cjs', esm: 'serdes.mjs' })) {
      const file = join(temporaryDir('esbuild'), name)
      await esbuild(project, 'serdes.mjs', '--minify', `--format=${format}`, `--outfile=${file}`)
      assert.equal(await run(project, 'node', file), '7 7 7 false')
    }
  },

  async 'a bundle of the client has neither the broker nor its settings'(project) {
    const code = await esbuild(project, 'client.mjs', '--minify')
    console.log(`The minified client bundle has ${Buffer.byteLength(code)} bytes`)
    assert.deepEqual(
      ['linger.ms', 'log.cleaner.threads', 'meta.properties', 'schema.validation', 'disk watch'].filter((word) =>
        code.includes(word)
      ),
      ['linger.ms']
    )
  },

  async 'Jest runs a broker and mocks the client, also on the oldest supported Node'(project) {
    for (const node of ['node', project.runtimes.oldestNode])
      await run(project, node, 'node_modules/.bin/jest', '--roots=jest', '--runInBand', PATIENCE)
  },

  'ts-jest runs a broker': (project) => run(project, 'jest', '--preset=ts-jest', '--roots=ts-jest', PATIENCE),

  'Vitest runs a broker': (project) => run(project, 'vitest', 'run', '--dir=vitest', PATIENCE),

  async 'Bun and Deno run a broker'(project) {
    assert.equal(await run(project, project.runtimes.bun, 'embedded.mjs'), '0 1')
    assert.equal(await run(project, project.runtimes.deno, 'run', '-A', 'embedded.mjs'), '0 1')
  },

  async 'require and import give the same classes'(project) {
    const { oldestNode, bun, deno } = project.runtimes
    for (const [program, ...args] of [['node'], [oldestNode], [bun], [deno, 'run', '-A']])
      assert.equal(await run(project, program, ...args, 'classes.cjs'), 'true', program)
    await esbuild(project, 'classes.cjs', '--outfile=out/classes.cjs')
    assert.equal(await run(project, 'node', 'out/classes.cjs'), 'true')
  },

  async 'a Node that is too old is refused with the needed version'(project) {
    // Node 18 fails earlier, at an import that its built-in modules lack.
    for (const node of unsupportedNodes().slice(1))
      for (const load of ['require', 'import'])
        for (const entry of ['odradek', 'odradek/streams', 'kafkajs'])
          await assert.rejects(
            run(project, node, '-e', `${load}('${entry}')`),
            /^Error: Odradek needs Node 26\.0 or later; this is v\d/m
          )
  },

  async 'publint and arethetypeswrong find nothing'(project) {
    const tarball = join(project.packs, `odradek-${VERSION}.tgz`)
    await run(project, 'publint', '--strict', tarball)
    await run(project, 'attw', '--no-definitely-typed', tarball)
  }
}

/** `install` returns a copy of the fixtures with their tools and the tarballs of `packs`. */
export function testApplications(packs: string, install: () => Promise<string>): void {
  let folder: string | Error
  let broker: BrokerProcess
  before(async () => {
    ;[folder, broker] = await Promise.all([install().catch((error: Error) => error), startBroker({ kind: 'odradek' })])
  })
  after(() => broker[Symbol.asyncDispose]())
  const prepare = (): Project => {
    if (folder instanceof Error) throw folder
    const env = {
      PATH: [join(folder, 'node_modules/.bin'), dirname(process.execPath), process.env.PATH].join(delimiter),
      HOME: temporaryDir('home'),
      NO_COLOR: '1',
      NEXT_TELEMETRY_DISABLED: '1',
      DO_NOT_TRACK: '1',
      DENO_NO_UPDATE_CHECK: '1'
    }
    return { folder, packs, env, brokers: broker.bootstrapServers, runtimes: otherRuntimes() }
  }
  for (const [name, check] of Object.entries(applications))
    test(name, async (t) => {
      const project = toolchain(t, 'The tools of applications from npm', prepare)
      if (project !== undefined) await check(project)
    })
}
