// The client side of a SASL mechanism. An exchange is a synchronous state machine that maps challenges to responses.
import { OdradekError, type ReasonOptions } from '@odradek/base'

export interface SaslExchange {
  /**
   * Returns the next message for a challenge (undefined at first); undefined when the client has nothing more to send.
   * Throws SASL_AUTHENTICATION_FAILED for a wrong challenge.
   */
  step(challenge: Buffer | undefined): Buffer | undefined
  /** The server has proven itself where the mechanism requires it, and expects no more messages. */
  readonly isComplete: boolean
}

export interface SaslMechanism {
  /** Kafka's name of the mechanism, such as SCRAM-SHA-256. */
  readonly name: string
  /** Loads the credentials for the broker with this host name. Rejects when that fails. */
  begin(host?: string): Promise<SaslExchange>
  /** The broker has refused the credentials, so cached ones must not be used again. */
  onRefused?(): void
}

/** Never contains a secret. */
export function authenticationFailed(message: string, options?: ReasonOptions): OdradekError {
  return new OdradekError('SASL_AUTHENTICATION_FAILED', message, options)
}
