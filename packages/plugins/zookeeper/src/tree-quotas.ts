// Per-address quotas on the tree's memory. An address is charged for what it has added under this leader, and may add
// up to three times the remaining free space. That is three quarters of an empty tree. It also leaves room for other
// addresses after a restart, when the stored znodes are not charged to anyone.
const BYTES_PER_FREE_BYTE_MAX = 3

interface Charge {
  readonly address: string
  readonly bytes: number
}

export class TreeQuotas {
  readonly #byPath = new Map<string, Charge>()
  readonly #byAddress = new Map<string, number>()

  hasRoom(address: string, freeBytes: number): boolean {
    return (this.#byAddress.get(address) ?? 0) < BYTES_PER_FREE_BYTE_MAX * freeBytes
  }

  /** A znode is charged to the last address that enlarged it. */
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
