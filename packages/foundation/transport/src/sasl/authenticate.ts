// SaslHandshake and SaslAuthenticate (KIP-43, KIP-152, KIP-368) on a connection, for the first authentication and later
// ones.
import {
  ErrorCode,
  type Input,
  type MessageCodec,
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse
} from '@odradek/protocol'
import { authenticationFailed, type SaslMechanism } from '@odradek/security'
import { protocolViolation, unsupportedMechanism } from '../client-errors.ts'
import type { CustomSaslMechanism } from '../client-security.ts'
import { printable } from '../rate-limited-log.ts'

export type ClientMechanism = SaslMechanism | CustomSaslMechanism

export interface SaslChannel {
  readonly address: string
  readonly host: string
  readonly port: number
  request<Q, R>(request: MessageCodec<Q>, response: MessageCodec<R>, body: Input<Q>): Promise<R>
}

/** The largest number of messages in one exchange; SCRAM has two. */
const ROUNDS_MAX = 8

/** Resolves to the lifetime of the session in ms; 0 means unlimited. */
export async function authenticate(channel: SaslChannel, mechanism: ClientMechanism): Promise<number> {
  const { address, host, port } = channel
  const { name } = mechanism
  let rounds = 0
  let lifetimeMs = 0
  const send = async (authBytes: Buffer): Promise<Buffer> => {
    if (++rounds > ROUNDS_MAX) throw protocolViolation(address, `its exchange for ${name} does not end`)
    const response = await channel.request(SaslAuthenticateRequest, SaslAuthenticateResponse, { authBytes })
    if (response.errorCode !== ErrorCode.NONE) {
      if ('begin' in mechanism) mechanism.onRefused?.()
      const reason = printable(response.errorMessage ?? `error ${response.errorCode}`)
      throw authenticationFailed(`${address} refused the credentials of ${name}: ${reason}`)
    }
    lifetimeMs = Math.max(0, response.sessionLifetimeMs)
    return response.authBytes
  }
  if ('authenticate' in mechanism) {
    await shakeHands(channel, name)
    await mechanism.authenticate({ host, port, send })
    return lifetimeMs
  }
  const exchange = await mechanism.begin(host)
  await shakeHands(channel, name)
  for (let message = exchange.step(undefined); message !== undefined;) message = exchange.step(await send(message))
  if (!exchange.isComplete) throw protocolViolation(address, `its exchange for ${name} does not end`)
  return lifetimeMs
}

async function shakeHands(channel: SaslChannel, name: string): Promise<void> {
  const { address } = channel
  const handshake = await channel.request(SaslHandshakeRequest, SaslHandshakeResponse, { mechanism: name })
  if (handshake.errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM)
    throw unsupportedMechanism(address, name, handshake.mechanisms)
  if (handshake.errorCode !== ErrorCode.NONE)
    throw authenticationFailed(
      `${address} refused SASL with error ${handshake.errorCode}: is SASL enabled for this listener?`
    )
}
