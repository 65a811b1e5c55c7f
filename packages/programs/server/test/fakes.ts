// Child processes, signals and timers that a test drives by hand.
import assert from 'node:assert/strict'
import childProcess, { type ForkOptions } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import type { TestContext } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'

const realTimeout = setTimeout

export const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Also works while timers are mocked. */
export async function until(isDone: () => unknown): Promise<void> {
  for (let looks = 0; !isDone(); looks++) {
    assert.ok(looks < 30_000, `${isDone} stays false`)
    await new Promise((resolve) => realTimeout(resolve, 1))
  }
}

export async function assertPending(promise: Promise<unknown>): Promise<void> {
  assert.equal(await Promise.race([promise, turn().then(() => 'pending')]), 'pending')
}

export class FakeProcess extends EventEmitter {
  readonly pid = -1
  readonly stdio = [null, null, null, null, new PassThrough()] as const
  options: ForkOptions = {}
  sent: unknown[] = []
  connected = true
  hasEnded = false
  /** Without it the test calls `exit` after a kill. */
  endsAtKill = true
  isKilled = false

  send(message: unknown, ...rest: unknown[]): void {
    this.sent.push(message)
    this.emit('sent', message)
    ;(rest.at(-1) as () => void)()
  }

  /** The messages since the last call. */
  take<Message = unknown>(): Message[] {
    return this.sent.splice(0) as Message[]
  }

  report(message: unknown): Promise<void> {
    this.emit('message', message)
    return turn()
  }

  disconnect(): void {
    this.connected = false
  }

  kill(): void {
    this.isKilled = true
    if (this.endsAtKill) void this.exit()
  }

  exit(how: number | string = 1): Promise<void> {
    this.hasEnded = true
    this.emit('exit', ...(typeof how === 'number' ? [how, null] : [null, how]))
    this.emit('close')
    return turn()
  }
}

export function fakeProcesses(t: TestContext): FakeProcess[] {
  const started: FakeProcess[] = []
  t.mock.method(childProcess, 'fork', (_program: string, _args: string[], options: ForkOptions) => {
    started.push(Object.assign(new FakeProcess(), { options }))
    return started.at(-1)
  })
  return started
}

/** The listeners for signals and for a parent process go to the returned emitter. */
export function fakeProcessEvents(t: TestContext): EventEmitter {
  const events = new EventEmitter()
  for (const name of ['on', 'once', 'off', 'emit'] as const) {
    const real = process[name]
    t.mock.method(process, name, (event: string, ...rest: unknown[]) => {
      if (!/^(SIG|message|disconnect|exit|uncaught|odradek)/.test(event))
        return Reflect.apply(real, process, [event, ...rest])
      Reflect.apply(events[name], events, [event, ...rest])
      return process
    })
  }
  return events
}

/** Makes this process look like a child. It has the events of `fakeProcessEvents`. */
export function fakeParent(t: TestContext) {
  const sent: unknown[] = []
  const { connected, send, disconnect } = process
  Object.assign(process, {
    connected: true,
    send(message: unknown, onSent?: unknown) {
      sent.push(message)
      if (typeof onSent === 'function') onSent()
    },
    disconnect: () => sent.push('disconnect')
  })
  t.after(() => void Object.assign(process, { connected, send, disconnect }))
  t.mock.method(process, 'kill', (_pid: number, signal: string) => sent.push(signal))
  t.mock.method(process, 'exit', (code = 0) => sent.push(`exit ${code}`))
  return { sent, events: fakeProcessEvents(t) }
}

/** Gives the mocks of Node's modules also to the sources that import their functions by name. */
export function shareMocks(t: TestContext): void {
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.reset()
    syncBuiltinESMExports()
  })
}

/** Returns the function that lets time pass for timers and for `performance.now`. */
export function fakeTime(t: TestContext): (ms: number) => Promise<void> {
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  shareMocks(t)
  return (ms) => {
    nowMs += ms
    t.mock.timers.tick(ms)
    return turn()
  }
}

export function temporaryFolder(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), 'odradek-server-'))
  t.after(() => rmSync(path, { recursive: true }))
  return path
}

export async function occupyPort(t: TestContext, port = 0): Promise<number> {
  const server = createServer((socket) => socket.destroy())
  await new Promise<void>((resolve, reject) => server.on('error', reject).listen(port, '127.0.0.1', resolve))
  t.after(() => void server.close())
  return (server.address() as AddressInfo).port
}

export const nodeConfig = (overrides: Record<string, string> = {}, port = 9092) =>
  loadBrokerConfig({ properties: developmentProperties({ port, dataDir: '/data' }), overrides }).config
