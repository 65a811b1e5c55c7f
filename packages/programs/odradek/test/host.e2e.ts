// odradek start --host: clients that do not dial 127.0.0.1, such as those in a container, reach the broker and are sent
// to an address that they reach.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Kafka } from '../src/index.ts'

const start = [
  join(import.meta.dirname, '../bin/odradek.mjs'),
  'start',
  '--ephemeral',
  '--port',
  '0',
  '--console',
  'off'
]
const skip = process.platform !== 'linux' && 'only Linux has more loopback addresses than 127.0.0.1'

/** The port of the first broker. */
async function serve(t: TestContext, ...args: string[]): Promise<string> {
  const child = spawn(process.execPath, [...start, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  t.after(async () => {
    child.kill()
    await ended
  })
  let output = ''
  for await (const chunk of child.stdout.iterator({ destroyOnReturn: false })) {
    output += chunk
    if (output.includes('Stop it with')) break
  }
  child.stdout.resume()
  return /bootstrap server +\S+?:(\d+)/.exec(output)?.[1] ?? assert.fail(output)
}

async function hostsSeenFrom(brokers: string): Promise<string[]> {
  await using kafka = new Kafka({ brokers })
  await kafka.producer().send('t', { value: 'v' })
  return (await kafka.admin().describeCluster()).nodes.map(({ host }) => host)
}

test('a broker on all addresses names the one that the client dialled', { skip }, async (t) => {
  const port = await serve(t, '--host', '0.0.0.0')
  assert.deepEqual(await hostsSeenFrom(`127.0.0.2:${port}`), ['127.0.0.2'])
  assert.deepEqual(await hostsSeenFrom(`127.0.0.1:${port}`), ['127.0.0.1'])
})

test('the brokers of a cluster serve at the given address', { skip }, async (t) => {
  const port = await serve(t, '--host', '127.0.0.3', '--brokers', '2')
  assert.deepEqual(await hostsSeenFrom(`127.0.0.3:${port}`), ['127.0.0.3', '127.0.0.3'])
})

test('listeners that name no controller get one', { skip }, async (t) => {
  const port = await serve(t, '--override', 'listeners=PLAINTEXT://127.0.0.4:0')
  assert.deepEqual(await hostsSeenFrom(`127.0.0.4:${port}`), ['127.0.0.4'])
})

test('a host that cannot work is refused', () => {
  const refusal = (...args: string[]) => spawnSync(process.execPath, [...start, ...args], { encoding: 'utf8' }).stderr
  assert.match(refusal('--host', 'localhost:9092'), /without a port/)
  assert.match(refusal('--host', '0.0.0.0', '--brokers', '3'), /name or address that clients use/)
})
