import assert from 'node:assert/strict'
import childProcess from 'node:child_process'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { KerberosProcess, type KerberosRequest } from '../../src/node/kerberos/kerberos-process.ts'

test('calls may be retried in a new process when that of Kerberos exits, cannot start or hangs', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const children: EventEmitter[] = []
  t.mock.method(childProcess, 'fork', () => {
    children.unshift(Object.assign(new EventEmitter(), { unref() {} }))
    return children[0]
  })
  const kerberos = new KerberosProcess()
  for (const [fail, message] of [
    [() => children[0].emit('exit', null, 'SIGSEGV'), /SIGSEGV/],
    [() => children[0].emit('error', new Error('EAGAIN')), /EAGAIN/],
    [() => t.mock.timers.tick(30_000), /no response/]
  ] as const) {
    const calls = ['a', 'b'].map((id) => kerberos.call('release', [id]))
    children[1]?.emit('exit', null, 'SIGKILL')
    fail()
    await Promise.all(calls.map((call) => assert.rejects(call, { retriable: true, message })))
  }
  assert.equal(children.length, 3)
})

test('waiting calls have a limit in bytes, and a response ends their share and their deadline', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const ids: number[] = []
  const kill = t.mock.fn()
  const child = Object.assign(new EventEmitter(), {
    pid: -1,
    unref() {},
    kill,
    send: ({ id }: { id: number }) => ids.push(id)
  })
  t.mock.method(childProcess, 'fork', () => child)
  const kerberos = new KerberosProcess()
  const token = Buffer.allocUnsafe(6 * 2 ** 20)
  const call = () => kerberos.call('accept', [{}, token])
  const [first, second] = [call(), call()]
  await assert.rejects(call(), { message: /Too many/, retriable: true })
  child.emit('message', { id: ids[1], value: 'second' })
  const third = call()
  child.emit('message', { id: ids[2], failure: 'no KDC', retriable: true })
  await assert.rejects(third, { message: 'no KDC', retriable: true })
  child.emit('message', { id: ids[0], failure: 'refused' })
  await assert.rejects(first, { code: 'KERBEROS_FAILED', message: 'refused', retriable: false })
  t.mock.timers.tick(30_000)
  assert.equal(await second, 'second')
  assert.equal(kill.mock.callCount(), 0)
  for (const kills of [1, 2]) {
    const calls = [/no response/, /no response/, /Too many/].map((message) => assert.rejects(call(), message))
    t.mock.timers.tick(30_000)
    await Promise.all(calls)
    assert.equal(kill.mock.callCount(), kills)
  }
})

test('a login that begins while an earlier one waits does not get its ticket', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const responses: object[] = []
  const child = Object.assign(new EventEmitter(), {
    unref() {},
    send: ({ id, values }: KerberosRequest) => responses.push({ id, value: values[0] })
  })
  t.mock.method(childProcess, 'fork', () => child)
  const kerberos = new KerberosProcess()
  const tickets = [...'ab'].map((name) => kerberos.call('accept', [name]))
  child.emit('message', responses.shift())
  tickets.push(kerberos.call('accept', ['c']))
  for (const response of responses) child.emit('message', response)
  assert.deepEqual(await Promise.all(tickets), [...'abc'])
})
