// Nodes and workers of release 0.11, loaded from its commit, cannot be mixed with current ones.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { freePortWithQuorum } from '@odradek/testkit/ports'
import { Kafka, startKafka } from 'odradek'
import { findOdradekCommand, hasCommit, installCommit, loadEntryPoint } from '../../release/previous/checkout.ts'
import { ROOT } from '../../release/releases.ts'
import { temporaryDir } from '../../support/brokers.ts'

const COMMIT = '35c2bcc13'
const WAIT_MS = 90_000
const options = { skip: !hasCommit(COMMIT) && 'no git history', timeout: 300_000 }

function runOdradek(t: TestContext, checkout: string, args: readonly string[]) {
  const child = spawn(process.execPath, [findOdradekCommand(checkout), ...args])
  t.after(() => child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const exitCode = once(child, 'close').then(([code]) => code)
  const prints = (pattern: RegExp) => eventually(() => assert.match(output, pattern), WAIT_MS)
  return { child, exitCode, prints }
}

test(
  'a cluster of 0.11 cannot be upgraded node by node, but starts after all nodes were stopped',
  options,
  async (t) => {
    const old = installCommit(COMMIT)
    const data = temporaryDir('old-nodes')
    const ports = [await freePortWithQuorum(), await freePortWithQuorum()]
    const first = `localhost:${ports[0]}`
    const start = (checkout: string, id: number) =>
      runOdradek(t, checkout, [
        ...['start', '--host', 'localhost', '--port', String(ports[id - 1]), '--data', join(data, String(id))],
        ...['--console', 'off', '--override', 'odradek.schema.registry.listener=off'],
        ...(id === 1 ? [] : ['--join', first])
      ])
    const serve = async (checkout: string, id: number) => {
      const node = start(checkout, id)
      await node.prints(/bootstrap server {2}/)
      return node
    }
    const stop = async ({ child, exitCode }: ReturnType<typeof start>, signal: NodeJS.Signals) => {
      child.kill(signal)
      await exitCode
    }
    const tooOld = (id: number) => new RegExp(`Node ${id} runs Odradek 0.11.0, .* only with 0.12 or later`)

    const oldFirst = await serve(old, 1)
    await stop(await serve(old, 2), 'SIGTERM')

    const check = runOdradek(t, ROOT, ['cluster', 'may-upgrade', '-b', first])
    assert.equal(await check.exitCode, 2)
    await check.prints(tooOld(1))

    const refused = start(ROOT, 2)
    assert.equal(await refused.exitCode, 1)
    await refused.prints(tooOld(1))

    // The metadata keeps an unfenced registration of the old node 2.
    const oldSecond = await serve(old, 2)
    await stop(oldFirst, 'SIGKILL')
    await stop(oldSecond, 'SIGKILL')
    const newFirst = await serve(ROOT, 1)
    await stop(await serve(ROOT, 2), 'SIGTERM')

    start(old, 2)
    await newFirst.prints(tooOld(2))
  }
)

test('a worker of 0.11 is refused, and its jobs wait for a current one', options, async () => {
  const { Kafka: OldKafka } = loadEntryPoint<{ Kafka: typeof Kafka }>(installCommit(COMMIT), 'odradek')
  await using broker = await startKafka()
  await using oldKafka: Kafka = new OldKafka({ brokers: broker.bootstrapServers })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })

  await oldKafka.queue<string>('mail').add('hello')
  await assert.rejects(
    oldKafka.queue('mail').work(() => {}),
    { code: 'UNSUPPORTED_VERSION', message: /runs Odradek 0.11.0, but the brokers need 0.12 or later/ }
  )

  const received = Promise.withResolvers<string>()
  const stopped = new AbortController()
  const working = kafka.queue<string>('mail').work(({ value }) => received.resolve(value), { signal: stopped.signal })
  assert.equal(await received.promise, 'hello')
  stopped.abort()
  await working
})
