// The project represents int64 as `number`. Kafka uses these two longs for "no limit" and similar values; the nearest
// doubles are powers of two, and codecs write them back exactly.

/** Java's Long.MAX_VALUE. */
export const LONG_MAX = 2 ** 63
/** Java's Long.MIN_VALUE. */
export const LONG_MIN = -(2 ** 63)
