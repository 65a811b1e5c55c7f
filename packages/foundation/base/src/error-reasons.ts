// The stable reasons of errors. Code and tests branch on a reason and its fields, never on the wording of a message.

/** In alphabetical order, each with the fields of `error.details`. A released reason or field is never renamed. */
export interface ErrorReasons {
  /** The old certificate authority cannot be retired, because it signed the certificates in `files`. */
  AUTHORITY_IN_USE: { readonly files: readonly string[] }
  /** The file at `path` does not contain the private key of the certificate authority. */
  AUTHORITY_KEY_MISSING: { readonly path: string }
  /** `odradek backup` cannot continue. Each of the `findings` has a `code` and the fields of that code. */
  BACKUP_BLOCKED: { readonly findings: readonly { readonly code: string }[] }
  /** A producer was called from outside the function of its running `transaction()`. */
  CALL_OUTSIDE_TRANSACTION: Record<never, never>
  /** A config provider cannot resolve the reference in `setting`. `problem` explains why. */
  CONFIG_REFERENCE_UNRESOLVED: { readonly setting: string; readonly problem: string }
  /** The job of a ticket has failed with this `error`. */
  JOB_FAILED: { readonly queue: string; readonly error: { readonly name: string; readonly message: string } }
  /** A queue has reached its limit of pending ids, schedules and delivery times. Nothing was stored for `id`. */
  JOB_IDS_FULL: { readonly queue: string; readonly id?: string; readonly group?: string }
  /** The reason of a job's aborted signal: its group or its batch was cancelled. */
  JOB_CANCELLED: { readonly topic: string; readonly partition: number; readonly offset: number }
  /** The reason of a job's aborted signal: the worker has lost the lock of this record. */
  JOB_LOCK_LOST: { readonly topic: string; readonly partition: number; readonly offset: number }
  /** The job of a ticket has left its queue without an outcome, for example because it was cancelled or replaced. */
  JOB_REMOVED: { readonly queue: string }
  /** A job exceeds `max.message.bytes` of its queue's topic. `bytes` is the size of the largest job in the call. */
  JOB_TOO_LARGE: { readonly queue: string; readonly bytes: number }
  /** A Connect converter received bytes that are not JSON. `problem` is the parser's message. */
  JSON_MALFORMED: { readonly problem: string }
  /**
   * An Iceberg table cannot take a change, and the message recommends a new table. `retypedFields` lists the fields
   * that need another type there.
   */
  NEW_TABLE_ADVISED: { readonly retypedFields: readonly string[] }
  /** ACLs deny `operation`, such as `Read`. `resourceName` is undefined for the cluster, and if only the message has it. */
  PERMISSION_MISSING: {
    readonly operation: string
    readonly resourceType: string
    readonly resourceName: string | undefined
  }
  /** A stream was asked for its next record before `ack()` of this one, which a restart repeats. */
  RECORD_NOT_ACKNOWLEDGED: { readonly topic: string; readonly partition: number; readonly offset: number }
  /**
   * A restore stopped before writing, because of `findings`. `addedArguments` are options that resolve some of them,
   * or all of them if `isResolved` is true.
   */
  RESTORE_BLOCKED: {
    readonly findings: readonly { readonly code: string; readonly isGap: boolean; readonly cause?: string }[]
    readonly addedArguments: readonly string[]
    readonly isResolved: boolean
  }
  /** A step of `odradek certs rotate` was skipped. `expected` is the next step. */
  ROTATION_OUT_OF_ORDER: { readonly expected: string }
  /** `setting` has an invalid value. `problem` explains why. */
  SETTING_INVALID: { readonly setting: string; readonly problem: string }
  /** `setting` is required, but is not set. */
  SETTING_MISSING: { readonly setting: string }
  /** A source record of `bytes` bytes is too large for `topic`. `origin` describes its file or table, and its key. */
  SOURCE_RECORD_TOO_LARGE: { readonly topic: string; readonly origin: string; readonly bytes: number }
  /** An upsert sink stopped, because its table would lack records of `topic`. `kind` classifies the loss. */
  SINK_RECORDS_LOST: { readonly topic: string; readonly kind: string }
  /** The PostgreSQL sink cannot change `table`, because of the views or foreign keys in `dependents`. */
  TARGET_TABLE_BLOCKED: { readonly table: string; readonly dependents: readonly string[] }
  /** A ticket is older than the results that its queue keeps. */
  TICKET_EXPIRED: { readonly queue: string }
  /** A string is not a ticket of this queue. */
  TICKET_UNKNOWN: { readonly queue: string }
  /** The signature of a JSON Web Token does not match the key. */
  TOKEN_SIGNATURE_INVALID: Record<never, never>
  /**
   * The brokers have deleted records that a Streams application still needs. Each of its `problems` has an
   * `id` for `acceptStateLoss`.
   */
  STATE_RECORDS_DELETED: { readonly problems: readonly { readonly id: string; readonly message: string }[] }
  /** A Streams application has state, but its committed offsets are gone. */
  STATE_WITHOUT_OFFSETS: { readonly applicationId: string }
  /**
   * A Streams application cannot use the state of its previous version. Each of its `problems` has a `kind`, and a
   * `message` with the fix.
   */
  TOPOLOGY_INCOMPATIBLE: { readonly problems: readonly { readonly kind: string; readonly message: string }[] }
  /** The broker has forgotten an idle transactional producer. Its next `transaction()` registers the id again. */
  TRANSACTIONAL_ID_EXPIRED: { readonly transactionalId: string }
  /** A Streams application needs transactions, but lacks the permission, or the cluster cannot provide them. */
  TRANSACTIONS_UNAVAILABLE: Record<never, never>
  /** An Iceberg upsert sink has no key columns, and the record's key has no fields. */
  UPSERT_KEY_MISSING: Record<never, never>
}

export type ErrorReason = keyof ErrorReasons
