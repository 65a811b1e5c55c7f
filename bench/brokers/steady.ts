// Single passes differ by a tenth or more, so the end of a warm-up is judged by two successive windows of passes.
import { median } from '../support.ts'

const WINDOW = 4
const FALL_MAX = 0.1
/** Of the 16 pairs of an earlier and a later pass, this many fall by chance in one case of ten (Mann-Whitney). */
const FALLING_PAIRS = 13

/** True when the last passes cost neither much less than those before them, nor consistently less. */
export function isSteady(costs: readonly number[]): boolean {
  if (costs.length < 2 * WINDOW) return false
  const [earlier, later] = [costs.slice(-2 * WINDOW, -WINDOW), costs.slice(-WINDOW)]
  const fallingPairs = earlier.flatMap((before) => later.filter((after) => after < before)).length
  return fallingPairs < FALLING_PAIRS && median(later) > (1 - FALL_MAX) * median(earlier)
}
