// Real signals, sent to small processes. test/client/watch-mode.e2e.ts uses the real tools.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { onShutdown } from '../src/on-shutdown.ts'

/** The process runs until its input ends. */
async function start(t: TestContext, onStop = '') {
  const signals = new URL('../../../foundation/world/src/node/signals.ts', import.meta.url)
  const program = `
    import { atApplicationStop } from '${signals}'
    atApplicationStop(() => { console.log('stop'); ${onStop} })
    process.stdin.resume()
    console.log('ready')`
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(() => child.kill('SIGKILL'))
  let output = ''
  child.stdout.on('data', (chunk) => (output += chunk))
  const ended = once(child, 'close').then(([code, signal]) => ({ exit: code ?? signal, output }))
  const printed = (line: string) => eventually(() => assert.ok(output.includes(`${line}\n`), output), 30_000)
  await printed('ready')
  return { child, ended, printed }
}

describe('onShutdown', { concurrency: true, skip: process.platform === 'win32' }, () => {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2'] as const)
    test(`${signal} starts one shutdown, even if it arrives twice`, async (t) => {
      const { child, ended } = await start(
        t,
        `process.kill(process.pid, '${signal}'); setTimeout(() => process.stdin.destroy(), 50)`
      )
      child.kill(signal)
      assert.deepEqual(await ended, { exit: 0, output: 'ready\nstop\n' })
    })

  test('a copy of Ctrl-C is ignored even if the shutdown blocks the event loop', async (t) => {
    const block = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100)'
    const { child, ended } = await start(
      t,
      `setImmediate(() => { process.kill(process.pid, 'SIGINT'); ${block}; setTimeout(() => process.stdin.destroy(), 50) })`
    )
    child.kill('SIGINT')
    assert.equal((await ended).exit, 0)
  })

  test('a later Ctrl-C ends a shutdown that hangs, and a later restart signal does not', async (t) => {
    const restart = `process.kill(process.pid, 'SIGTERM'); setTimeout(() => console.log('hangs'), 50)`
    const { child, ended, printed } = await start(t, `setTimeout(() => setImmediate(() => { ${restart} }), 1050)`)
    child.kill('SIGINT')
    await printed('hangs')
    child.kill('SIGINT')
    assert.deepEqual(await ended, { exit: 130, output: 'ready\nstop\nhangs\n' })
  })
})

test('onShutdown calls its function on a signal, and not before', (t) => {
  const on = t.mock.method(process, 'on', () => process)
  const close = t.mock.fn()
  onShutdown(close)
  on.mock.restore()
  assert.equal(close.mock.callCount(), 0)

  const listener = on.mock.calls.find((call) => call.arguments[0] === 'SIGTERM')?.arguments[1]
  assert.ok(typeof listener === 'function')
  Reflect.apply(listener, process, [])
  assert.equal(close.mock.callCount(), 1)
})

test('onShutdown rejects anything but a function', () => {
  assert.throws(() => Reflect.apply(onShutdown, undefined, [Promise.resolve()]), { code: 'INVALID_CONFIG' })
})
