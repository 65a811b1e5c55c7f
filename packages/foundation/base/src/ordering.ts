/** Java compares strings by UTF-16 units, like JavaScript. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/**
 * A binary search for the number of leading indexes that pass the test. No index may pass after one has failed. A
 * search that runs for each record has its own loop, which saves the calls.
 */
export function countWhile(length: number, test: (index: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (test(middle)) low = middle + 1
    else high = middle
  }
  return low
}

/** The number of ascending values that are at most `limit`. */
export function countUpTo(values: readonly number[], limit: number): number {
  return countWhile(values.length, (at) => values[at] <= limit)
}
