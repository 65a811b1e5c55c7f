// The folders with which `odradek start` starts no node.
// Runs alone, because a start listens for signals.
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { BrokerConfig } from '@odradek/config'
import { RETENTION_FILE } from '@odradek/storage'
import { signalStop } from '@odradek/world/node'
import { checkOwnProtections, checkProtections, saveOwnProtections, saveProtections } from '../src/saved-protections.ts'
import { startBroker } from '../src/start-broker.ts'
import { temporaryFolder } from './fakes.ts'

const start = (
  data: string,
  overrides = new Map<string, string>(),
  onStarted = (): void => assert.fail('the node has started')
) =>
  startBroker({
    config: undefined,
    overrides,
    data,
    port: 0,
    host: undefined,
    brokers: 1,
    isEphemeral: false,
    isSecure: false,
    logLevel: 'OFF',
    defaultConsole: { host: '127.0.0.1', port: 0 },
    onStarted
  })

const ACLS = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
const configOf = (data: string, settings = {}) =>
  new BrokerConfig(new Map(Object.entries({ 'log.dirs': data, ...settings })))
const UNSECURED = { code: 'CONFIG_INVALID', message: /The data was secured/ }

test('a foreign folder is refused, and stays unchanged', async (t) => {
  const data = temporaryFolder(t)
  writeFileSync(join(data, 'photo'), '')
  await assert.rejects(start(data), /holds files but no meta.properties/)
  await assert.rejects(start(join(data, 'photo')), { code: 'STORAGE_NO_DIRECTORY' })

  mkdirSync(join(data, 'node-1'))
  await assert.rejects(start(data), /holds a cluster/)
  assert.deepEqual(readdirSync(data), ['node-1', 'photo'])
})

test('a node that omits the audit log or the retention of its last run is refused', async (t) => {
  const data = temporaryFolder(t)
  const run = (overrides: Record<string, string>) => {
    // The previous node still listens, and would take this node's stop for a second signal, which exits the process.
    process.removeAllListeners('SIGTERM')
    return start(data, new Map(Object.entries(overrides)), signalStop)
  }

  assert.equal(await run({ 'log.retention.hours': '-1', 'odradek.audit.log': join(temporaryFolder(t), 'audit') }), 0)
  await assert.rejects(run({}), /add --override log.retention.hours=-1\. .* --override log.retention.ms=604800000$/m)
  await assert.rejects(run({ 'log.retention.hours': '-1' }), /start once with --override odradek.audit.log=$/)
  assert.equal(await run({ 'log.retention.ms': '604800000', 'odradek.audit.log': '' }), 0)
  assert.equal(await run({}), 0)
})

test('a node that omits the claim of user groups is refused, unless the claim has moved or is cleared', async (t) => {
  const data = temporaryFolder(t)
  const all = 'odradek.oauthbearer.groups.claim.name'
  const [one, other] = [`listener.name.a.${all}`, `listener.name.b.oauthbearer.${all}`]
  const url = 'https://example.com/grüppe'

  for (const [before, after, advice] of [
    [{ [all]: url }, {}, `'${all}=${url}'`],
    [{ [other]: 'roles' }, {}, `${other}=roles`],
    [{ [all]: 'groups', [one]: 'roles' }, { [all]: 'groups' }, `${one}=roles`],
    [{ [all]: 'groups' }, { [one]: '' }, `${all}=groups`],
    [{ [one]: 'roles' }, { [all]: 'roles' }],
    [{ [all]: 'groups' }, { [all]: 'roles' }],
    [{ [all]: 'groups' }, { [all]: '' }],
    [{ [all]: '' }, {}]
  ] as const) {
    for (const [save, check] of [
      [saveProtections, checkProtections],
      [saveOwnProtections, checkOwnProtections]
    ]) {
      await save(configOf(data, { [other]: 'replaced' }))
      await save(configOf(data, before))
      const refusal = await check(configOf(data, after)).catch(
        ({ message }) => /add --override (\S+)\. /.exec(message)?.[1]
      )
      assert.equal(refusal, advice)
    }
  }
})

test('secured data needs ACLs, until one startup has opened it on purpose', async (t) => {
  const data = temporaryFolder(t)
  const [open, secured] = [configOf(data), configOf(data, ACLS)]
  await saveProtections(secured)
  await assert.rejects(checkProtections(open), UNSECURED)
  await checkProtections(secured)
  await checkOwnProtections(open)

  await checkProtections(open, { allowsNoAcls: true })
  await assert.rejects(checkProtections(open), UNSECURED)
  await saveProtections(open)
  await checkProtections(open)
})

test('data of a release before 0.12 is secured if the credentials are beside it', async (t) => {
  const data = join(temporaryFolder(t), 'data')
  for (const folder of [data, `${data}-secure`]) mkdirSync(folder)
  writeFileSync(`${data}-secure/admin.properties`, '')
  await checkProtections(configOf(data))

  mkdirSync(join(data, '__cluster_metadata-0'))
  await assert.rejects(checkProtections(configOf(data)), UNSECURED)
  await saveProtections(configOf(data))
  await checkProtections(configOf(data))
})

test('kafka-server-start keeps the saved retention, and saves no inherited audit log', async (t) => {
  const data = temporaryFolder(t)
  const read = () => readFileSync(join(data, RETENTION_FILE), 'utf8')
  await saveProtections(configOf(data, { 'log.retention.hours': '-1', 'odradek.audit.log': 'first' }))

  const config = configOf(data, { 'log.retention.hours': '1', 'odradek.audit.log': 'second' })
  await saveOwnProtections(config)
  assert.equal(read(), 'log.retention.hours=-1\nodradek.audit.log=second\n')
  await saveOwnProtections(config, { ownsAuditLog: false })
  assert.equal(read(), 'log.retention.hours=-1\n')
})

test('a node that names another quorum starts no cluster of its own', async (t) => {
  const data = temporaryFolder(t)
  const quorum = new Map([['controller.quorum.voters', '1@127.0.0.1:1,2@127.0.0.1:2']])

  await assert.rejects(start(data, quorum), { code: 'STORAGE_NOT_FORMATTED' })
  assert.ok(!readdirSync(data).includes('meta.properties'))
})
