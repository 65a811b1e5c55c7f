// The stable reasons of errors. Code and tests branch on a reason and its fields, never on the wording of a message.

/** In alphabetical order, each with the fields of `error.details`. A released reason or field is never renamed. */
export interface ErrorReasons {
  /** A producer was called from outside the function of its running `transaction()`. */
  CALL_OUTSIDE_TRANSACTION: Record<never, never>
  /** A Streams application cannot use the state of its previous version. Each problem has a message with the fix. */
  TOPOLOGY_INCOMPATIBLE: { readonly problems: readonly { readonly kind: string; readonly message: string }[] }
}

export type ErrorReason = keyof ErrorReasons
