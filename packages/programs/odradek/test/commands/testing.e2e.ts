// One run of `odradek exec` and one of `odradek test-host`. testing-failures.e2e.ts has the other cases.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isListening, odradek, spawnCommand } from '../support/spawn-command.ts'

const options = { skip: process.platform === 'win32', timeout: 120_000 }

test(
  'exec gives a command the addresses, its own flags, input and signals, and returns its code',
  options,
  async (t) => {
    const script = `trap 'exit 7' TERM; read word; echo $word $1 $KAFKA_BOOTSTRAP_SERVERS $SCHEMA_REGISTRY_URL; read end`
    const { child, nextLine, ended } = spawnCommand(t, [...odradek, 'exec', '--', 'sh', '-c', script, 'sh', '--help'])
    child.stdin.write('typed\n')
    const [word, flag, broker, registry] = (await nextLine()).split(' ')
    assert.deepEqual(
      [word, flag, await isListening(broker), await isListening(registry)],
      ['typed', '--help', true, true]
    )

    child.kill('SIGTERM')
    assert.deepEqual(await ended, { code: 7, errors: '' })
    assert.equal(await isListening(broker), false)
  }
)

test('exec --secure gives a command the login of its user', options, async (t) => {
  const script = 'echo $KAFKA_SECURITY_PROTOCOL $KAFKA_SASL_MECHANISM $KAFKA_SASL_USERNAME $KAFKA_SASL_PASSWORD'
  const command = [...odradek, 'exec', '--secure', '--user', 'superuser', '--', 'sh', '-c', script]
  const { nextLine, ended } = spawnCommand(t, command)
  assert.equal(await nextLine(), 'SASL_PLAINTEXT SCRAM-SHA-512 superuser test-password')
  assert.deepEqual(await ended, { code: 0, errors: '' })
})

test('test-host states its version, survives a malformed line, and exits when its input ends', options, async (t) => {
  const { child, nextLine, ended } = spawnCommand(t, [...odradek, 'test-host'])
  child.stdin.write('nonsense\n{"id":1,"method":"startKafka"}\n')
  assert.equal(JSON.parse(await nextLine()).protocol, 1)
  assert.equal(JSON.parse(await nextLine()).error.code, 'INPUT_INVALID')
  const { bootstrapServers } = JSON.parse(await nextLine()).result
  assert.equal(await isListening(bootstrapServers), true)

  child.stdin.end()
  assert.deepEqual(await ended, { code: 0, errors: '' })
  assert.equal(await isListening(bootstrapServers), false)
})
