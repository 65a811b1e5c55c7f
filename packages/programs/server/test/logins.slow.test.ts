// Who gets clients for a name and a password, for how long, and how many checks may run at once.
import assert from 'node:assert/strict'
import { once, setMaxListeners } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { type TestContext, test } from 'node:test'
import type { Admin } from '@odradek/client'
import { Logins } from '@odradek/operations/logins'
import { mockDate, startSecuredCluster } from './secured-cluster.ts'

const { kafka, listener, countChecks, refuse } = await startSecuredCluster()

type Visit = { readonly admin: Admin; readonly user?: string }

function openLogins(t: TestContext, options: { visitsMax?: number; brokers?: string } = {}) {
  const logins = new Logins<Visit>({
    ...listener,
    ...options,
    clientsOf: (visitor) => ({ admin: visitor.admin(listener.settings) })
  })
  const close = () => logins[Symbol.asyncDispose]()
  t.after(close)

  const login = (username: string, password = 'right', address = 'here', signal?: AbortSignal) =>
    logins.clientsFor({ username, password }, { address, signal })
  /** A visitor who has left is refused only if the login would have to wait. */
  const mustWait = (username: string, password: string, address: string): Promise<boolean> =>
    login(username, password, address, AbortSignal.abort()).then(
      () => false,
      ({ code }) => code === 'CONSOLE_BUSY'
    )
  return { login, mustWait, close }
}

async function assertEnded(visit: Visit | undefined): Promise<void> {
  await assert.rejects(async () => (visit ?? assert.fail('no visit')).admin.listTopics(), { code: 'CLIENT_CLOSED' })
}

test('a known name does not let a wrong password in, and wrong passwords do not keep the right one out', async (t) => {
  const { login, mustWait } = openLogins(t)
  assert.equal(await login('alice', 'wrong'), undefined)

  for (const round of ['first', 'second']) {
    const leaving = new AbortController()
    setMaxListeners(0, leaving.signal)
    // These take all checks of the name, so the right password has to wait.
    const guesses = Array.from({ length: 300 }, (_, index) =>
      login('alice', `${index}`, 'here', leaving.signal).catch(({ code }) => code)
    )
    const right = [login('alice'), login('alice')]
    const otherUserWaits = mustWait('bob', round, 'here')
    leaving.abort()

    for (const visit of await Promise.all(right)) assert.equal(visit?.user, 'alice')
    assert.equal(await otherUserWaits, false, 'logins that wait hold no share of their address')
    const expected = [...Array(32).fill(undefined), ...Array(268).fill('CONSOLE_BUSY')]
    assert.deepEqual(await Promise.all(guesses), expected, `all shares are free in the ${round} round`)
  }
})

test('the guesses of one address leave other addresses their checks, and known visitors their renewals', async (t) => {
  const pass = mockDate(t)
  const { login, mustWait } = openLogins(t)
  await login('a')
  pass(60_000)
  // This finds the mechanisms that the broker lacks, so that each guess takes one connection.
  await login('b')

  const guesses = Array.from({ length: 256 }, (_, index) => login(index < 32 ? 'a' : `u${index % 7}`, `${index}`))
  const [stranger, otherAddress, known] = await Promise.all([
    mustWait('c', 'right', 'here'),
    mustWait('a', 'wrong', 'there'),
    mustWait('a', 'right', 'here')
  ])
  assert.deepEqual({ stranger, otherAddress, known }, { stranger: true, otherAddress: false, known: false })
  await Promise.all(guesses)
})

test('a password is trusted for a minute, however often it is used, and for no other name', async (t) => {
  const pass = mockDate(t)
  const { login } = openLogins(t)
  const visit = await login('ab')
  assert.equal(await login('abr', 'ight'), undefined)

  using _ = refuse()
  pass(30_000)
  assert.equal(await login('ab'), visit)
  pass(30_000)
  assert.equal(await login('ab'), undefined)
  await assertEnded(visit)
})

test('a cluster that cannot check a password admits nobody, and ends no visit', async (t) => {
  const pass = mockDate(t)
  const { login } = openLogins(t)
  const visit = await login('a')
  pass(60_000)

  const outage = kafka.inject('DescribeCluster', { error: 'UNKNOWN_SERVER_ERROR' })
  for (const username of 'aab') await assert.rejects(login(username), { code: 'UNKNOWN_SERVER_ERROR' })
  outage.remove()
  assert.equal(await login('a'), visit)
})

test('equal logins share a check, and the visit that was unused for longest ends first', async (t) => {
  const pass = mockDate(t)
  const { login } = openLogins(t, { visitsMax: 2 })
  using checks = countChecks()
  const [a] = await Promise.all([login('a'), login('a')])
  const b = await login('b')
  await login('a')
  await login('c')

  assert.equal(await login('a'), a)
  await assertEnded(b)
  assert.equal(checks.count, 3)

  pass(-120_000)
  await login('a')
  assert.equal(checks.count, 4, 'a clock that is set back does not prolong the trust')
})

test('a mechanism that the broker lacks is skipped for a minute', async (t) => {
  const pass = mockDate(t)
  let count = 0
  await using relay = createServer((socket) => {
    count++
    pipeline(socket, connect(kafka.port, kafka.host), socket, () => {})
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  const { login } = openLogins(t, { brokers: `127.0.0.1:${(relay.address() as AddressInfo).port}` })
  const countConnections = async (): Promise<number> => {
    count = 0
    await login('a', 'wrong')
    return count
  }

  assert.equal(await countConnections(), 3)
  assert.equal(await countConnections(), 1)
  pass(60_000)
  assert.equal(await countConnections(), 3)
})

test('a close refuses the logins that wait, and ends the visits of running checks although one fails', async (t) => {
  const { login, close } = openLogins(t)
  await login('a', 'wrong')
  const guesses = Array.from({ length: 33 }, (_, index) => login('a', `${index}`).catch(({ code }) => code))
  kafka.inject('DescribeCluster', { error: 'UNKNOWN_SERVER_ERROR', times: 1 })
  const running = Promise.allSettled([login('b'), login('c')])
  await close()

  assert.equal(await guesses[32], 'CONSOLE_BUSY')
  const visits = (await running).flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []))
  assert.equal(visits.length, 1)
  await assertEnded(visits[0])
})
