// Counts the work of code that has no single function to count: each use of a Map or a Set is one step, and searching
// or sorting an array is one step for each element. It replaces built-in methods, so its test file must run alone.

type Method = (this: { length: number }, ...args: unknown[]) => unknown

const COUNTED: readonly (readonly [prototype: object, names: readonly string[]])[] = [
  [Map.prototype, ['get', 'has', 'set']],
  [Set.prototype, ['add', 'has']],
  [Array.prototype, ['includes', 'sort', 'toSorted', 'filter']]
]

/** `work` can read the count so far. */
export async function countSteps(work: (steps: () => number) => unknown): Promise<number> {
  let steps = 0
  const restores = COUNTED.flatMap(([prototype, names]) =>
    names.map((name) => {
      const methods = prototype as Record<string, Method>
      const original = methods[name]
      const isArray = prototype === Array.prototype
      methods[name] = function (...args) {
        steps += isArray ? this.length : 1
        return original.apply(this, args)
      }
      return () => {
        methods[name] = original
      }
    })
  )
  try {
    await work(() => steps)
    return steps
  } finally {
    for (const restore of restores) restore()
  }
}
