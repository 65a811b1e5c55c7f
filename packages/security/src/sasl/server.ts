// The server's side of a SASL exchange: a state machine of bytes. Its errors are sent to the client and never reveal
// whether a user exists.

export interface SaslProof {
  readonly user: string
  /** The principal is the owner of a delegation token. */
  readonly isByToken?: boolean
  /** The wall clock time in ms at which the credentials expire. */
  readonly expiresAtMs?: number
}

export interface SaslServer<Challenge = Buffer> {
  /** Returns the next challenge. SASL_AUTHENTICATION_FAILED ends the exchange; a string `cause` is for the log. */
  step(response: Buffer): Challenge
  /** The identity of the client after successful authentication. */
  readonly proof: SaslProof | undefined
  /** The error that the next step will throw, in a mechanism that announces a refusal first. */
  readonly refusal?: Error | undefined
}
