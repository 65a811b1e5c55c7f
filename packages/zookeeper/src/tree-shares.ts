// The shares of addresses in the memory of the tree. An address is charged with what it has added under this leader,
// and may add at most three times the room that is left. That is three quarters of an empty tree, and it leaves room
// for others after a restart too, when the stored znodes belong to nobody.
const BYTES_PER_FREE_BYTE_MAX = 3

interface Charge {
  readonly address: string
  readonly bytes: number
}

export class TreeShares {
  readonly #byPath = new Map<string, Charge>()
  readonly #byAddress = new Map<string, number>()

  hasRoom(address: string, freeBytes: number): boolean {
    return (this.#byAddress.get(address) ?? 0) < BYTES_PER_FREE_BYTE_MAX * freeBytes
  }

  /** The last address that has enlarged a znode is charged with it. */
  onResized(path: string, address: string, changeBytes: number): void {
    if (changeBytes === 0) return
    const before = this.#byPath.get(path) ?? { address, bytes: 0 }
    this.onDeleted(path)
    const charge = { address: changeBytes > 0 ? address : before.address, bytes: before.bytes + changeBytes }
    if (charge.bytes <= 0) return
    this.#byPath.set(path, charge)
    this.#count(charge.address, charge.bytes)
  }

  onDeleted(path: string): void {
    const charge = this.#byPath.get(path)
    if (charge === undefined) return
    this.#byPath.delete(path)
    this.#count(charge.address, -charge.bytes)
  }

  #count(address: string, changeBytes: number): void {
    const bytes = (this.#byAddress.get(address) ?? 0) + changeBytes
    if (bytes === 0) this.#byAddress.delete(address)
    else this.#byAddress.set(address, bytes)
  }
}
