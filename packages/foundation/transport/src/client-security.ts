// How a client connection is secured: TLS when it connects, and SASL before the caller's first request.
import type { SaslMechanism } from '@odradek/security'
import type { TlsOptions } from '@odradek/world'

export interface ClientSecurity {
  /** SSL and SASL_SSL. Called for each connection, so that replaced files are read. Rejects with SSL_STORE_INVALID. */
  readonly tls?: () => Promise<TlsOptions>
  /** SASL_PLAINTEXT and SASL_SSL. */
  readonly sasl?: SaslMechanism | CustomSaslMechanism
}

export interface SaslConversation {
  readonly host: string
  readonly port: number
  /** Sends one message, and resolves to the broker's challenge. Rejects when the broker refuses it. */
  send(message: Buffer): Promise<Buffer>
}

/** A mechanism that drives the exchange itself: GSSAPI, or a mechanism that the application provides. */
export interface CustomSaslMechanism {
  readonly name: string
  authenticate(conversation: SaslConversation): Promise<void>
}
