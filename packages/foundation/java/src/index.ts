// Dates have an entry point of their own, because a broker needs none.
export { durationToMs } from './duration.ts'
export { JavaError } from './errors.ts'
export { hashTableSize, inHashOrder, stringsInHashOrder } from './hash-order.ts'
export { jacksonNumber, withJacksonEscapes } from './jackson.ts'
export { doubleToString, floatToString } from './numbers.ts'
export { Pattern, type Replacer } from './pattern.ts'
export { SplittableRandom } from './splittable-random.ts'
export { limitToLatin1, limitToUtf8 } from './strings.ts'
