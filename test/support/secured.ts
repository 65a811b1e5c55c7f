// Certificates with any subject, and single requests over secured connections.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import {
  CreateDelegationTokenRequest,
  CreateDelegationTokenResponse,
  type Input,
  type MessageCodec
} from '@odradek/protocol'
import { ClientConnection, type ClientSecurity } from '@odradek/transport'
import { createNodeWorld } from '@odradek/world/node'

export interface Issued {
  readonly cert: string
  readonly key: string
  /** A PEM file with the key and the certificate. */
  readonly store: string
}

interface Wanted {
  readonly subject?: string
  readonly by?: Issued
  readonly names?: string
  readonly isAuthority?: boolean
}

export function issue(
  dir: string,
  name: string,
  { subject = `/CN=${name}`, by, names, isAuthority = false }: Wanted
): Issued {
  const [store, keyFile] = [join(dir, `${name}.pem`), join(dir, `${name}.key`)]
  const args = [
    ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2', '-utf8'],
    ...['-subj', subject, '-keyout', keyFile, '-addext', `basicConstraints=critical,CA:${isAuthority}`],
    ...(by === undefined ? [] : ['-CA', by.store, '-CAkey', by.store]),
    ...(names === undefined ? [] : ['-addext', `subjectAltName=${names}`])
  ]
  const cert = execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' })
  const key = readFileSync(keyFile, 'utf8')
  writeFileSync(store, key + cert)
  return { cert, key, store }
}

export interface Target {
  readonly port: number
  readonly security?: ClientSecurity
  readonly clientId?: string
}

const world = createNodeWorld({ logLevel: 'OFF' })

export function connectTo(target: Target): Promise<ClientConnection> {
  return ClientConnection.connect({ world, host: 'localhost', requestTimeoutMs: 60_000, ...target })
}

export async function ask<Q, R>(
  target: Target,
  request: MessageCodec<Q>,
  response: MessageCodec<R>,
  body: Input<Q>
): Promise<R> {
  const connection = await connectTo(target)
  try {
    return await connection.send(request, response, body)
  } finally {
    connection.close()
  }
}

/**
 * The broker's name for the client, which the response about a delegation token contains; `refused` without a
 * connection.
 */
export function principalAt(target: Target): Promise<string> {
  const request = { maxLifetimeMs: -1, ownerPrincipalName: null, ownerPrincipalType: null }
  return ask(target, CreateDelegationTokenRequest, CreateDelegationTokenResponse, request).then(
    ({ principalName }) => principalName,
    () => 'refused'
  )
}

/** The limit is below the minute after which Odradek reads its stores anyway. */
export async function eventually<T>(read: () => Promise<T>, expected: T): Promise<void> {
  const deadlineMs = performance.now() + 40_000
  let value = await read()
  for (; value !== expected && performance.now() < deadlineMs; value = await read()) await setTimeout(50)
  assert.equal(value, expected)
}
