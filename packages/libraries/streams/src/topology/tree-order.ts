// The order of Java's TreeSet for entries whose rank changes after they were added. An entry is compared only with
// those on its path through the red-black tree, so the result depends on the shape of that tree.

interface Branch<T> {
  readonly entry: T
  readonly sides: [Branch<T> | undefined, Branch<T> | undefined]
  isRed: boolean
}

export class TreeOrder<T> {
  readonly #compare: (a: T, b: T) => number
  #root: Branch<T> | undefined

  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare
  }

  add(entry: T): void {
    this.#root = this.#insert(this.#root, entry)
    this.#root.isRed = false
  }

  toArray(): T[] {
    const below = (branch: Branch<T> | undefined): T[] =>
      branch ? [...below(branch.sides[0]), branch.entry, ...below(branch.sides[1])] : []
    return below(this.#root)
  }

  #insert(branch: Branch<T> | undefined, entry: T): Branch<T> {
    if (branch === undefined) return { entry, sides: [undefined, undefined], isRed: true }
    if (branch.entry === entry) return branch
    const side = this.#compare(entry, branch.entry) < 0 ? 0 : 1
    const child = this.#insert(branch.sides[side], entry)
    branch.sides[side] = child
    if (!child.isRed || !child.sides.some((each) => each?.isRed)) return branch
    branch.isRed = true
    const sibling = branch.sides[1 - side]
    if (sibling?.isRed) {
      child.isRed = sibling.isRed = false
      return branch
    }
    if (child.sides[1 - side]?.isRed) branch.sides[side] = lift(child, 1 - side)
    const top = lift(branch, side)
    top.isRed = false
    return top
  }
}

/** Rotates the child on `side` into the place of `branch`. */
function lift<T>(branch: Branch<T>, side: number): Branch<T> {
  const child = branch.sides[side] as Branch<T>
  branch.sides[side] = child.sides[1 - side]
  child.sides[1 - side] = branch
  return child
}
