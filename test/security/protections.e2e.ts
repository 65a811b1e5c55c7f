// A restart never weakens a node: every protection, with every way to run `odradek start`.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { developmentProperties } from '@odradek/config'
import { freePort } from '@odradek/server/free-port'
import { userFile } from '../../packages/programs/odradek/test/declared/files.ts'
import type { PROTECTIONS } from '../../packages/programs/server/src/saved-protections.ts'

const bin = join(import.meta.dirname, '../../packages/programs/odradek/bin/odradek.mjs')
const timeout = 240_000
const OPEN_ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS'
}

type Settings = Readonly<Record<string, string>>

/** The type demands a row for each protection. */
const ROWS: Record<keyof typeof PROTECTIONS, { settings: Settings; refusal: RegExp }> = {
  acls: { settings: OPEN_ACLS, refusal: /was secured/ },
  retention: { settings: { 'log.retention.hours': '-1' }, refusal: /could delete data/ },
  auditLog: { settings: { 'odradek.audit.log': 'audit.log' }, refusal: /audit log would end/ }
}

const toOptions = (settings: Settings) => Object.entries(settings).flatMap((pair) => ['--override', pair.join('=')])

async function createSite(t: TestContext) {
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-protections-'))
  const stops: (() => Promise<unknown>)[] = []
  t.after(async () => {
    for (const stop of stops.toReversed()) await stop()
    rmSync(cwd, { recursive: true })
  })

  /** Resolves when the node serves or has exited. */
  async function start(args: readonly (string | number)[], env: Settings = {}) {
    const words = [bin, 'start', '--console', 'off', ...args.map(String)]
    const child = spawn(process.execPath, words, { cwd, env: { ...process.env, ...env } })
    const ended = once(child, 'close')
    const stop = () => {
      child.kill('SIGTERM')
      return ended
    }
    stops.push(stop)

    let output = ''
    const ready = Promise.withResolvers<boolean>()
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk
        if (output.includes('Stop it with Ctrl-C')) ready.resolve(true)
      })
    }
    const isServing = await Promise.race([ready.promise, ended.then(() => false)])
    return { isServing, output, stop }
  }
  return { cwd, start, port: await freePort('127.0.0.1', 30) }
}

type Site = Awaited<ReturnType<typeof createSite>>
type Node = Awaited<ReturnType<Site['start']>>
type Way = (site: Site) => Promise<(settings: Settings, args: readonly string[]) => Promise<Node>>

const withOptions =
  (...options: string[]): Way =>
  async ({ start, port }) =>
  (settings, args) =>
    start(['--port', port, ...options, ...toOptions(settings), ...args])

async function startFirst({ start, port }: Site, args: readonly string[]): Promise<Node> {
  const first = await start(['--port', port + 20, '--data', 'first', ...args])
  assert.ok(first.isServing, first.output)
  return first
}

const WAYS: Record<string, Way> = {
  '--override': withOptions(),
  '--brokers': withOptions('--brokers', '2'),
  '--cores': withOptions('--cores', '2'),
  '--join': async (site) => {
    await startFirst(site, [])
    return withOptions('--join', `localhost:${site.port + 20}`)(site)
  },
  '--config':
    async ({ start, port, cwd }) =>
    (settings, args) => {
      const properties = { ...developmentProperties({ port, dataDir: 'data' }), ...settings }
      const lines = Object.entries(properties).map((pair) => `${pair.join('=')}\n`)
      writeFileSync(join(cwd, 'server.properties'), lines.join(''))
      return start(['--config', 'server.properties', ...args])
    },
  'environment variables':
    async ({ start, port }) =>
    (settings, args) => {
      const toVariable = (name: string) => `KAFKA_${name.toUpperCase().replaceAll('.', '_')}`
      const env = Object.entries(settings).map(([name, value]) => [toVariable(name), value])
      return start(['--port', port, ...args], Object.fromEntries(env))
    }
}

async function serveOnce(starting: Promise<Node>): Promise<void> {
  const { isServing, output, stop } = await starting
  assert.ok(isServing, output)
  await stop()
}

for (const [title, way] of Object.entries(WAYS)) {
  test(`a startup that omits a protection is refused, and its advice works: ${title}`, { timeout }, async (t) => {
    const start = await way(await createSite(t))
    const rows = Object.values(ROWS)
    const merge = (some: typeof rows): Settings => Object.assign({}, ...some.map(({ settings }) => settings))
    await serveOnce(start({ ...merge(rows), 'num.io.threads': '3' }, []))

    for (const omitted of rows) {
      const { isServing, output } = await start(merge(rows.filter((row) => row !== omitted)), [])
      assert.ok(!isServing)
      assert.deepEqual(
        rows.filter(({ refusal }) => refusal.test(output)),
        [omitted],
        output
      )
    }

    const { output } = await start({}, [])
    const advice = (pattern: RegExp) => [...new Set(output.match(pattern))].flatMap((options) => options.split(' '))
    await serveOnce(start(OPEN_ACLS, advice(/(?<=add )--override \S+(?=\. )/g)))
    await serveOnce(start({}, advice(/(?<=start once with ).+/g)))
    await serveOnce(start({}, []))
  })
}

test("a joined node's inherited audit log ends with the cluster's", { timeout }, async (t) => {
  const site = await createSite(t)
  const join = () => site.start(['--port', site.port, '--join', `localhost:${site.port + 20}`])
  const first = await startFirst(site, toOptions(ROWS.auditLog.settings))
  const joined = await join()
  assert.match(joined.output, /inherits odradek.audit.log/)
  await joined.stop()
  await first.stop()

  await startFirst(site, toOptions({ 'odradek.audit.log': '' }))
  await serveOnce(join())
})

test('a node with a new data directory does not recreate a deleted user', { timeout }, async (t) => {
  const site = await createSite(t)
  const brokers = `localhost:${site.port + 20}`
  const declare = (...names: string[]) =>
    writeFileSync(join(site.cwd, 'users.yaml'), names.map((name) => userFile(name, `\${env:HOME}`)).join(''))
  declare('alice', 'bob')
  await startFirst(site, ['--apply', 'users.yaml'])
  await using kafka = new Kafka({ brokers, logger: {} })
  await kafka.admin().alterUserScramCredentials([{ user: 'alice', mechanism: 'SCRAM-SHA-512' }])

  declare('alice', 'bob', 'carol')
  const { isServing, output } = await site.start(['--port', site.port, '--join', brokers, '--apply', 'users.yaml'])
  assert.ok(isServing, output)
  assert.deepEqual([...(await kafka.admin().describeUserScramCredentials()).keys()].sort(), ['bob', 'carol'])
})
