// The node that `odradek start` asks for, and the options with which it starts none.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { after, test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { planStart } from '../src/start-plan.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-start-'))
after(() => rmSync(folder, { recursive: true }))
for (const name of ['plain/meta', 'new-secure/admin']) {
  mkdirSync(dirname(join(folder, name)), { recursive: true })
  writeFileSync(join(folder, `${name}.properties`), '')
}

const CONTROLLER = 'CONTROLLER://127.0.0.1:9093'

/** `@NAME` in the line is a folder. */
async function plan(line: string) {
  const args = line.split(' ').map((word) => word.replace(/^@(.*)/, (_, name) => join(folder, name)))
  const { options, overrides, warnings } = await planStart(args)
  return { ...options, overrides: Object.fromEntries(overrides), warnings }
}

const JOIN = '--join 127.0.0.1:1'
const joining = (more: object) => ({
  join: {
    address: '127.0.0.1:1',
    replaced: undefined,
    isDryRun: undefined,
    clientFile: undefined,
    ...more
  }
})
const LISTENERS = 'PLAINTEXT://127.0.0.1:5,CONTROLLER://127.0.0.1:6'

for (const [line, expected] of Object.entries({
  '--log-level warn': { brokers: 1, overrides: {}, isEphemeral: false, isVoter: false, logLevel: 'WARN' },
  '--ephemeral --cores 2': { isEphemeral: true, overrides: { 'odradek.cores': '2' } },
  '--cores all --console off': { overrides: { 'odradek.cores': 'all', 'odradek.console.listener': 'off' } },
  '--port 0': { defaultConsole: { host: '127.0.0.1', port: 0 }, defaultRegistry: { host: '127.0.0.1', port: 0 } },
  '--port 5 --data a': {
    data: resolve('a'),
    overrides: { listeners: LISTENERS, 'controller.quorum.bootstrap.servers': '127.0.0.1:6', 'log.dirs': resolve('a') }
  },
  '--data a --override log.dirs=b=c': { overrides: { 'log.dirs': 'b=c' } },
  '--brokers 3 --port 5 --data a --cores 1 --override listeners=A://:1': {
    brokers: 3,
    overrides: { 'odradek.cores': '1', listeners: 'A://:1' }
  },
  '--override listeners=A://:1': { overrides: { listeners: `A://:1,${CONTROLLER}` } },
  '--override listeners=CONTROLLER://:1': { overrides: { listeners: 'CONTROLLER://:1' } },
  '--override listeners=A://:1 --config a': { config: 'a', overrides: { listeners: 'A://:1' } },
  '--override listeners=A://:1 --override controller.listener.names=A': {
    overrides: { listeners: 'A://:1', 'controller.listener.names': 'A' }
  },
  '--host 0.0.0.0': {
    overrides: { listeners: `PLAINTEXT://0.0.0.0:9092,${CONTROLLER}`, 'advertised.listeners': 'PLAINTEXT://:9092' }
  },
  '--host 0.0.0.0 --override advertised.listeners=a --override listeners=A://:1': {
    overrides: { listeners: `A://0.0.0.0:1,${CONTROLLER}`, 'advertised.listeners': 'a' }
  },
  '--host 127.0.0.2 --voter': {
    isVoter: true,
    overrides: { listeners: 'PLAINTEXT://127.0.0.2:9092,CONTROLLER://127.0.0.2:9093' }
  },
  [`--host 127.0.0.2 ${JOIN}`]: { overrides: { listeners: 'PLAINTEXT://127.0.0.2:9092,CONTROLLER://127.0.0.2:9093' } },
  [`${JOIN} --port 5 --voter`]: { ...joining({}), isVoter: true, overrides: { listeners: LISTENERS } },
  [`${JOIN} --replace 3 --dry-run`]: joining({ replaced: 3, isDryRun: true }),
  [`${JOIN} --secure --data @new`]: joining({ clientFile: `${join(folder, 'new')}-secure/admin.properties` }),
  [`${JOIN} --secure --data @new --command-config a`]: joining({ clientFile: 'a' }),
  '--join far.invalid:1 --config a': joining({ address: 'far.invalid:1' })
}))
  test(`starts what its options describe: ${line}`, async () => {
    const planned = await plan(line)
    assert.deepEqual(planned, { ...planned, ...expected })
  })

test('a secured node keeps the host and the settings that are given', async () => {
  assertFields((await plan('--secure --data @own --port 9092 --override super.users=User:ann')).overrides, {
    listeners: `SASL_SSL://127.0.0.1:9092,${CONTROLLER}`,
    'super.users': 'User:ann',
    'controller.quorum.bootstrap.servers': '127.0.0.1:9093'
  })

  const { overrides } = await plan('--secure --data @own --host 127.0.0.2')
  assert.equal(overrides.listeners, `SASL_SSL://127.0.0.2:9092,${CONTROLLER}`)
})

test('options that contradict each other, or would have no effect, start nothing', async () => {
  for (const line of [
    ...['--port 65536', '--port', '--console x', '--brokers 0', '--brokers 33', '--cores 0', '--cores 2 --brokers 2'],
    ...['--tier=', '--override a', '--log-level loud', '--secure --brokers 2', '--secure --insecure'],
    ...['--port 1', '--data a', '--host ::1', '--brokers 2', '--secure'].map((rest) => `--config a ${rest}`),
    ...['--dry-run', '--replace 1', '--command-config a', '--voter', '--voter --host 0.0.0.0'],
    ...['--join far.invalid:1', '--join a --config a'],
    ...['--ephemeral', '--brokers 1', '--port 0', '--replace x'].map((rest) => `${JOIN} ${rest}`)
  ]) {
    await assert.rejects(plan(line), { code: 'USAGE' }, line)
  }
  await assert.rejects(plan(`${JOIN} --secure --data @plain`), { code: 'JOIN_REFUSED' })
})

test('a tier is an absolute folder, and a mistyped address does not become one', async () => {
  for (const tier of ['archive', 's3://bucket', 's3:/bucket', '~/archive'])
    assertFields(await plan(`--tier ${tier}`), {
      overrides: { 'rsm.config.url': tier === 'archive' ? resolve(tier) : tier }
    })
})
