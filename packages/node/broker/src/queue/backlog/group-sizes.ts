// A count for each group of jobs, and the groups by that count. Among n jobs, there are at most √(2n) different counts.

export class GroupSizes {
  readonly #sizes = new Map<string, number>()
  readonly #bySize = new Map<number, Set<string>>()
  /** `#bySize` still has the last changed group under this size, so a run of changes to one group moves it once. */
  #unfiled: { readonly group: string; readonly size: number } | undefined

  get groupCount(): number {
    return this.#sizes.size
  }

  get(group: string): number {
    return this.#sizes.get(group) ?? 0
  }

  add(group: string, change: number): void {
    const before = this.get(group)
    if (this.#unfiled?.group !== group) {
      this.#file()
      this.#unfiled = { group, size: before }
    }
    if (before + change === 0) this.#sizes.delete(group)
    else this.#sizes.set(group, before + change)
  }

  #file(): void {
    if (this.#unfiled === undefined) return

    const { group, size: before } = this.#unfiled
    this.#unfiled = undefined
    const after = this.get(group)
    const former = this.#bySize.get(before)
    former?.delete(group)
    if (former?.size === 0) this.#bySize.delete(before)

    if (after === 0) return
    // A large group is usually alone with its count, and takes its set along.
    const peers = this.#bySize.get(after) ?? (former?.size === 0 ? former : new Set())
    this.#bySize.set(after, peers.add(group))
  }

  listLargest(countMax: number): string[] {
    this.#file()
    const largestFirst = [...this.#bySize].sort(([a], [b]) => b - a).values()
    return [...largestFirst.flatMap(([, groups]) => groups).take(countMax)]
  }

  /** The sum of the amounts by which the groups exceed `limit`. */
  sumBeyond(limit: number): number {
    this.#file()
    return this.#bySize.entries().reduce((sum, [size, groups]) => sum + groups.size * Math.max(0, size - limit), 0)
  }
}
