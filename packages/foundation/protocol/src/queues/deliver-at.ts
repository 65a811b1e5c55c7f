// The header that names a record's time of delivery. Brokers and the producer read it alike.

export const DELIVER_AT_HEADER = 'deliverAt'
/** How far a leader's clock may be from the time that a producer expects. It includes the request's time in transit. */
export const DELAY_CLOCK_TOLERANCE_MS = 25

/** A time before this one, in 1973, was probably given in seconds instead of milliseconds. */
const MS_MIN = 100_000_000_000
/** The largest date in JavaScript and in most other languages. */
const MS_MAX = 8_640_000_000_000_000
const SHOWN_MAX = 40

/** A time, or the reason why the header names none. */
export type DeliverAt = { readonly ms: number } | { readonly refusal: string }

/** Milliseconds since 1970, as text like most clients write it, or as a long of Java's serializer. */
export function parseDeliverAt(value: Buffer | null): DeliverAt {
  const text = value?.toString('latin1').trim() ?? ''
  const isText = /^\d+$/.test(text)
  const ms = isText ? Number(text) : value?.length === 8 ? Number(value.readBigInt64BE(0)) : Number.NaN
  const isTime = ms === 0 || (ms >= MS_MIN && ms <= MS_MAX)
  if (isTime) return { ms }
  // A text of eight characters has the size of an int64, so printable bytes count as text.
  const isLong = value?.length === 8 && !/^[ -~]*$/.test(text)
  const shown = isLong ? String(ms) : JSON.stringify(text.slice(0, SHOWN_MAX))
  return {
    refusal: `The header ${DELIVER_AT_HEADER} is ${shown}: it has to be milliseconds since 1970, as text or as a long of 8 bytes`
  }
}
