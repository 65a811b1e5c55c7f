// What `odradek restore` and a broker agree on (docs/internals/backup.md).

/** The `acks` of a Produce request whose batches keep their offsets. Apache Kafka refuses it, and appends nothing. */
export const RESTORE_ACKS = -21075
/** A request for this partition only asks whether the client may restore the topic. */
export const RESTORE_PROBE_PARTITION = -1
/** The producer of the marker that may end a restored log. No cluster gives out that many ids. */
export const RESTORE_PRODUCER_ID = 2 ** 52

/** The client as a broker sees it. Where ACLs bind it, a successful probe has this as JSON in its message. */
export interface RestoringUser {
  readonly principal: string
  readonly host: string
}

const FIRST_MARK = 7_318_264_100_000_000

/**
 * The `retention.ms` of a topic during its restore, with a 32-bit hash of its source. It is created together with the
 * topic, and Apache Kafka reads it as 230,000 years.
 */
export const restoreMark = (hash: number): number => FIRST_MARK + hash

export const isRestoreMark = (retentionMs: number): boolean =>
  retentionMs >= FIRST_MARK && retentionMs < FIRST_MARK + 2 ** 32

/** The last request of a restore begins with these settings, in this order. Only such a request may remove the mark. */
export const RELEASED_SETTINGS: readonly string[] = ['retention.ms', 'retention.bytes', 'cleanup.policy']
