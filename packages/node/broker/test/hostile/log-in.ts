import assert from 'node:assert/strict'
import * as protocol from '@odradek/protocol'
import { RawClient } from '../support/raw-client.ts'

/** A connection of the user; one that has not authenticated for the user `stranger`. */
export async function logIn(port: number, user: string): Promise<RawClient> {
  const client = await RawClient.connect(port, { answerTimeoutMs: 120_000 })
  if (user === 'stranger') return client
  await client.call(protocol.SaslHandshakeRequest, protocol.SaslHandshakeResponse, 1, { mechanism: 'PLAIN' })
  const authBytes = Buffer.from(`\0${user}\0secret`)
  const response = await client.call(protocol.SaslAuthenticateRequest, protocol.SaslAuthenticateResponse, 2, {
    authBytes
  })
  assert.equal(response.errorCode, protocol.ErrorCode.NONE)
  return client
}
