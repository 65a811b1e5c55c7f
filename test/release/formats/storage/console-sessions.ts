// The session cookies of two browsers. One has a password, and the other has tokens that need several cookies.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import type { Clients } from '@odradek/operations'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import type { ConsoleRequest } from '../../../../packages/services/console/src/http.ts'
import { SealedCookies } from '../../../../packages/services/console/src/login/cookies.ts'
import { type Exchange, Gate } from '../../../../packages/services/console/src/login/gate.ts'
import { type Session, Sessions } from '../../../../packages/services/console/src/login/sessions.ts'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'

const FILE = 'cookies.json'
const CONSOLE = { cluster: 'cluster-id', basePath: '/kafka', secret: () => 'the secret of a test console' }
const SESSION = { purpose: 'session' }
const PASSWORD = { username: 'Zoë', password: 'open sesame' }
/** Compression cannot fit it into one cookie. */
const TOKEN = hash('shake256', 'token', { outputEncoding: 'base64url', outputLength: 4000 })

export const consoleSessions = archived({
  name: 'console-sessions',
  title: 'people stay logged in, and a session still refreshes its token',

  async record() {
    const login = createExchange([], { method: 'POST', body: String(new URLSearchParams(PASSWORD)) })
    await createGate([]).serve(login, '/login', new URLSearchParams())

    const tokens = { token: TOKEN, expiresAtMs: Date.now() + 3_600_000, refreshToken: 'refresh' }
    const cookies = await new SealedCookies(CONSOLE).write(login.request, SESSION, createSessions().begin(tokens, true))
    assert.equal(cookies.length, 2)
    writeJson(FILE, [login.cookies, cookies])
  },

  async verify() {
    const exchanges = readJson<string[][]>(FILE).map((cookies) => createExchange(cookies))
    const proofs: object[] = []
    const gate = createGate(proofs)
    for (const exchange of exchanges) await gate.admit(exchange)
    assert.partialDeepStrictEqual(proofs, [PASSWORD, { password: TOKEN, isToken: true }])

    const session = await new SealedCookies(CONSOLE).read<Session>(exchanges[1].request, SESSION)
    assert.partialDeepStrictEqual(await createSessions().resume(session ?? assert.fail(), 'required'), {
      isSecure: true,
      grant: { token: 'token for refresh', generation: 1 }
    })
  }
})

/** The cluster accepts all credentials, and adds them to `proofs`. */
function createGate(proofs: object[]): Gate {
  const logIn = async (proof: object) => {
    proofs.push(proof)
    return partial<Clients>({})
  }
  return new Gate(logIn, CONSOLE, CONSOLE.basePath)
}

function createSessions(): Sessions {
  return new Sessions(createNodeWorld({ logLevel: 'OFF' }), async ({ refreshToken, expiresAtMs }) => ({
    token: `token for ${refreshToken}`,
    expiresAtMs
  }))
}

/** A request of a browser that has received these Set-Cookie headers. */
function createExchange(cookies: readonly string[], fields: Partial<ConsoleRequest> = {}): Exchange {
  const headers = { host: 'localhost', cookie: cookies.map((text) => text.split(';')[0]).join('; ') }
  const { signal } = new AbortController()
  return { request: { method: 'GET', url: '/', body: '', headers, signal, ...fields }, cookies: [] }
}
