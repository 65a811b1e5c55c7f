// Finds connected nodes with a union-find structure.

export class NodeUnion {
  readonly #parents = new Map<string, string>()

  add(name: string): void {
    this.#parents.set(name, name)
  }

  findRoot(name: string): string {
    let root = name
    for (
      let parent = this.#parents.get(root);
      parent !== undefined && parent !== root;
      parent = this.#parents.get(root)
    )
      root = parent
    for (let at = name; at !== root;) {
      const next = this.#parents.get(at) as string
      this.#parents.set(at, root)
      at = next
    }
    return root
  }

  join(a: string, b: string): void {
    this.#parents.set(this.findRoot(a), this.findRoot(b))
  }
}
