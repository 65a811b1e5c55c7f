// What `odradek exec` and `odradek test-host` do when a command, a broker or a parent fails.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { freePort } from '@odradek/server/free-port'
import { isListening, odradek, spawnCommand } from '../support/spawn-command.ts'

const options = { skip: process.platform !== 'linux', timeout: 180_000 }
const folder = mkdtempSync(join(tmpdir(), 'odradek-exec-'))
after(() => rmSync(folder, { recursive: true }))

function save(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

const failures: [what: string, args: string[], code: number, message: RegExp][] = [
  ['a missing command', ['no-such-command'], 127, /^Cannot run no-such-command: command not found.*\n$/],
  ['a file that is not executable', [save('plain.sh', 'true\n')], 126, /^.*not an executable file.*\n$/],
  ['a killed command', ['sh', '-c', 'kill -KILL $$'], 137, /^$/],
  ['a bad setting', ['--override', 'num.partitions=many', 'true'], 125, /^.*num\.partitions.*\n$/],
  ['a bad file', ['--apply', save('bad.yaml', 'topics: [\n'), 'true'], 125, /bad\.yaml/]
]
for (const [what, args, code, message] of failures) {
  test(`exec exits with ${code} for ${what}`, options, async (t) => {
    const ended = await spawnCommand(t, [...odradek, 'exec', ...args]).ended
    assert.match(ended.errors, message)
    assert.equal(ended.code, code)
  })
}

test('exec reports a busy port in one line', options, async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const { code, errors } = await spawnCommand(t, [...odradek, 'exec', '--port', `${port}`, 'true']).ended
  assert.match(errors, new RegExp(`^.*${port}.*\n$`))
  assert.equal(code, 125)
})

test('exec serves three brokers and the console quietly, and SIGKILL closes their ports', options, async (t) => {
  const port = await freePort('127.0.0.1', 20)
  const args = ['--brokers', '3', '--port', `${port + 1}`, '--console', `${port}`]
  const command = ['sh', '-c', 'echo $ODRADEK_BROKERS; read end']
  const { child, nextLine, ended } = spawnCommand(t, [...odradek, 'exec', ...args, ...command])
  const brokers = [1, 2, 3].map((offset) => `127.0.0.1:${port + offset}`)
  assert.equal(await nextLine(), brokers.join())
  assert.equal((await fetch(`http://127.0.0.1:${port}/`)).status, 200)

  child.kill('SIGKILL')
  assert.equal((await ended).errors, '')
  for (const address of [...brokers, `${port}`]) assert.equal(await isListening(address), false)
})

test('exec stops the command and exits with 125 when its broker halts', options, async (t) => {
  // No request causes an internal error, so a preloaded module halts the broker on a signal.
  const preload = save(
    'halt.mjs',
    `import { BrokerServer } from '${new URL('../../../../node/broker/src/index.ts', import.meta.url)}'
    const start = BrokerServer.start.bind(BrokerServer)
    BrokerServer.start = (options) => {
      process.on('SIGWINCH', () => options.world.halt('a bug'))
      return start(options)
    }`
  )
  const command = ['sh', '-c', 'kill -WINCH $PPID; exec sleep 600']
  const program = [process.execPath, '--import', preload, odradek[1]]
  const { code, errors } = await spawnCommand(t, [...program, 'exec', ...command]).ended
  assert.match(errors, /^The embedded broker stopped: a bug$/m)
  assert.equal(code, 125)
})

test('Ctrl-C reaches the command once, and the broker serves its cleanup', options, async (t) => {
  const program = save(
    'interrupted.cjs',
    `let count = 0
    process.on('SIGINT', () => count++ || setTimeout(cleanUp, 1000))
    const cleanUp = () => require('net').connect(process.env.ODRADEK_BROKERS.split(':')[1], '127.0.0.1', () => process.exit(40 + count))
    console.log('terminal', process.stdout.isTTY + '')
    setInterval(() => {}, 1000)`
  )
  const line = [...odradek, 'exec', process.execPath, program].map((word) => `'${word}'`).join(' ')
  const { child, nextLine, ended } = spawnCommand(t, ['script', '-qec', `exec ${line}`, '/dev/null'])
  assert.equal(await nextLine(), 'terminal true')
  child.stdin.write('\x03')
  assert.equal((await ended).code, 41)
})

test(
  'test-host keeps noise out of its replies, and exits with a killed parent whose pipe stays open',
  options,
  async (t) => {
    const preload = save(
      'noisy.cjs',
      "const timer = setInterval(() => process.stdin.bytesRead && (console.log('noise'), clearInterval(timer)), 1)"
    )
    const host = [process.execPath, '--require', preload, odradek[1], 'test-host']
    // The shell is the parent, and `tail` is a fork that keeps the host's input open.
    const parent = ['sh', '-c', 'tail -f "$0" 2>&- | "$@"; true']
    const request = { id: 1, method: 'startKafka' }
    const input = save('requests', `${JSON.stringify(request)}\n`)
    const { child, nextLine, ended } = spawnCommand(t, [...parent, input, ...host])
    t.after(() => spawnCommand(t, ['kill', '--', `-${child.pid}`]).ended)
    assert.equal(JSON.parse(await nextLine()).protocol, 1)
    const { result, error } = JSON.parse(await nextLine())
    assert.equal(error, undefined)

    child.kill('SIGKILL')
    assert.equal((await ended).errors, 'noise\n')
    assert.equal(await isListening(result.bootstrapServers), false)
  }
)
