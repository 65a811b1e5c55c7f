// The requests that the console refuses before it uses the cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Clients } from '@odradek/operations'
import { partial } from '@odradek/testkit/partial'
import { Console, type ConsoleRequest } from '../src/index.ts'

const login = (password: string) => ({ authorization: `Basic ${btoa(`ann:${password}`)}` })

/** No route has this path, so an admitted request gets status 404. */
async function statusFor(request: Partial<ConsoleRequest>, isReadOnly = false): Promise<number> {
  const clients = async ({ password }: { password: string }) =>
    password === 'secret' ? partial<Clients>({}) : undefined
  const headers = { host: 'localhost', ...login('secret'), ...request.headers }
  const base = { method: 'GET', url: '/api/unknown', body: '', signal: new AbortController().signal }
  return (await new Console({ clients, isReadOnly }).answer({ ...base, ...request, headers })).status
}

test('the console serves only a user whose password is accepted', async () => {
  const logins = [login('secret'), login('wrong'), { authorization: '' }]
  assert.deepEqual(await Promise.all(logins.map((headers) => statusFor({ headers }))), [404, 401, 401])
})

test('a read-only console refuses every method that can change something', async () => {
  const methods = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE']
  assert.deepEqual(await Promise.all(methods.map((method) => statusFor({ method }, true))), [404, 403, 403, 403, 403])
})

test('other sites may link to the console, but cannot use it', async () => {
  const link = { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }
  const requests: Partial<ConsoleRequest>[] = [
    { headers: link },
    { headers: link, isSocket: true },
    { headers: { origin: 'https://other.example' }, method: 'POST' },
    { headers: { host: 'other.example' } }
  ]
  assert.deepEqual(await Promise.all(requests.map((request) => statusFor(request))), [404, 403, 403, 421])
})
