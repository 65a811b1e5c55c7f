// A restart never weakens a node: every protection, with every way to run a node.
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
const commands = join(import.meta.dirname, '../../packages/programs/cli/bin')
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
  auditLog: { settings: { 'odradek.audit.log': 'audit.log' }, refusal: /audit log would end/ },
  groupsClaim: { settings: { 'odradek.oauthbearer.groups.claim.name': 'groups' }, refusal: /ACLs of user groups/ }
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
  async function run(words: readonly string[], env: Settings = {}) {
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
        if (output.includes(words[0] === bin ? 'Stop it with Ctrl-C' : 'Kafka Server started')) ready.resolve(true)
      })
    }
    const isServing = await Promise.race([ready.promise, ended.then(() => false)])
    return { isServing, output, stop }
  }
  const start = (args: readonly (string | number)[], env?: Settings) =>
    run([bin, 'start', '--console', 'off', ...args.map(String)], env)
  return { cwd, run, start, port: await freePort('127.0.0.1', 30) }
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

for (const [index, [title, way]] of Object.entries(WAYS).entries()) {
  test(`a startup that omits a protection is refused, and its advice works: ${title}`, { timeout }, async (t) => {
    const start = await way(await createSite(t))
    const rows = Object.values(ROWS)
    const merge = (some: typeof rows): Settings => Object.assign({}, ...some.map(({ settings }) => settings))
    await serveOnce(start({ ...merge(rows), 'num.io.threads': '3' }, []))

    async function expectRefusals(omitted: typeof rows): Promise<string> {
      const { isServing, output } = await start(merge(rows.filter((row) => !omitted.includes(row))), [])
      assert.ok(!isServing)
      assert.deepEqual(
        rows.filter(({ refusal }) => refusal.test(output)),
        omitted,
        output
      )
      return output
    }

    // Every way omits all protections at once, and the ways take turns to omit each one alone.
    await expectRefusals([rows[index % rows.length]])
    const output = await expectRefusals(rows)
    const advice = (pattern: RegExp) => [...new Set(output.match(pattern))].flatMap((options) => options.split(' '))
    await serveOnce(start(OPEN_ACLS, advice(/(?<=add )--override \S+(?=\. )/g)))
    await serveOnce(start({}, advice(/(?<=start once with ).+/g)))
    await serveOnce(start({}, []))
  })
}

test("kafka-server-start refuses to omit the audit log or the claim, and gives Kafka's settings their defaults", {
  timeout
}, async (t) => {
  const { cwd, port, run, start } = await createSite(t)
  const lines = Object.entries(developmentProperties({ port, dataDir: 'data' })).map((pair) => `${pair.join('=')}\n`)
  writeFileSync(join(cwd, 'server.properties'), lines.join(''))
  const startServer = (settings: Settings) =>
    run([join(commands, 'kafka-server-start.mjs'), 'server.properties', ...toOptions(settings)])
  await serveOnce(start(['--port', port, ...toOptions(ROWS.retention.settings)]))

  await serveOnce(startServer({ ...OPEN_ACLS, ...ROWS.auditLog.settings, ...ROWS.groupsClaim.settings }))
  const { isServing, output } = await startServer({})
  assert.ok(!isServing)
  assert.match(output, ROWS.auditLog.refusal)
  assert.match(output, ROWS.groupsClaim.refusal)
  await serveOnce(startServer({ 'odradek.audit.log': '', 'odradek.oauthbearer.groups.claim.name': '' }))
  await serveOnce(startServer({}))
  assert.match((await start(['--port', port])).output, ROWS.retention.refusal)
})

test('a node without AlterConfigs on the cluster still creates its declared users', { timeout }, async (t) => {
  const { cwd, port, start } = await createSite(t)
  const args = [
    '--port',
    port,
    ...toOptions({ ...OPEN_ACLS, 'super.users': '', 'allow.everyone.if.no.acl.found': 'true' })
  ]
  await using kafka = new Kafka({ brokers: `localhost:${port}`, logger: {} })
  const first = await start(args)
  const onCluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', principal: 'User:ANONYMOUS' } as const
  await kafka.admin().createAcls([
    { ...onCluster, operation: 'ALL' },
    { ...onCluster, operation: 'ALTER_CONFIGS', permission: 'DENY' }
  ])
  await first.stop()

  writeFileSync(join(cwd, 'users.yaml'), userFile('alice', `\${env:HOME}`))
  const { isServing, output } = await start([...args, '--apply', 'users.yaml'])
  assert.ok(isServing, output)
  assert.match(output, /odradek.apply.known.users cannot be saved/)
  assert.deepEqual([...(await kafka.admin().describeUserScramCredentials()).keys()], ['alice'])
})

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
