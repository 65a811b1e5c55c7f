// Converts the kafkajs `sasl` option to the native client's.
import type { SaslConversation, SaslOptions } from '@odradek/client'
import { KafkaJSNotImplemented } from './errors.ts'
import type { AuthenticationProviderArgs, KafkaConfig, Logger, Mechanism, SASLOptions } from './types.ts'

export function nativeSasl(given: KafkaConfig['sasl'], logger: Logger): SaslOptions | undefined {
  if (!given) return undefined
  const name = String(given.mechanism).toUpperCase()
  const { authenticationProvider } = given as Partial<Mechanism>
  if (authenticationProvider) {
    const own = logger.namespace(`SaslAuthenticator-${name}`)
    return {
      mechanism: name,
      authenticate: ({ host, port, send }) =>
        authenticationProvider({ host, port, logger: own, saslAuthenticate: withLengthPrefix(send) }).authenticate()
    }
  }
  const sasl = { ...given, mechanism: name.toLowerCase() } as SASLOptions
  switch (sasl.mechanism) {
    case 'oauthbearer':
      return { mechanism: 'oauthbearer', token: async () => sasl.oauthBearerProvider() }
    case 'aws': {
      const { authorizationIdentity, accessKeyId, secretAccessKey, sessionToken } = sasl
      const message = Buffer.from([authorizationIdentity, accessKeyId, secretAccessKey, sessionToken ?? ''].join('\0'))
      return { mechanism: name, authenticate: async ({ send }) => void (await send(message)) }
    }
    case 'plain':
    case 'scram-sha-256':
    case 'scram-sha-512':
      return { mechanism: sasl.mechanism, username: sasl.username, password: sasl.password }
    default:
      throw new KafkaJSNotImplemented(`The SASL mechanism ${given.mechanism} needs an authenticationProvider`)
  }
}

/** Adapts `send` for kafkajs authentication providers, whose messages are length-prefixed. */
function withLengthPrefix(send: SaslConversation['send']): AuthenticationProviderArgs['saslAuthenticate'] {
  return async ({ request, response }) => {
    const encoded = await request.encode()
    const length = encoded.length < 4 ? -1 : encoded.readInt32BE(0)
    if (length < 0 || length > encoded.length - 4)
      throw new Error('request.encode() must put the length before the message')
    const challenge = await send(encoded.subarray(4, 4 + length))
    if (!response) return undefined
    const framed = Buffer.concat([Buffer.alloc(4), challenge])
    framed.writeInt32BE(challenge.length)
    return response.parse(await response.decode(framed))
  }
}
