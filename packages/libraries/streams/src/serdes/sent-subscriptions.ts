// The value hashes with which a task has recently subscribed the rows of a foreign-key join. They show whether a
// response with another hash is superseded. They are bounded and in memory only: a forgotten row is resubscribed,
// which at worst repeats its result.

const GENERATION_BYTES_MAX = 1 << 20
const ENTRY_OVERHEAD_BYTES = 100

export class SentSubscriptions {
  readonly #serializeKey: (key: unknown) => Buffer
  #recent = new Map<string, string>()
  #older = new Map<string, string>()
  #recentBytes = 0
  /**
   * A resubscribed row that is not evicted before its response. Without it, a table with unstable hashes and more rows
   * than fit here would be resubscribed forever.
   */
  #pinned: string | undefined
  #hasUnstableHashes = false

  constructor(serializeKey: (key: unknown) => Buffer) {
    this.#serializeKey = serializeKey
  }

  /** True once the hash of a row has changed without an update of the row. */
  get hasUnstableHashes(): boolean {
    return this.#hasUnstableHashes
  }

  isLatest(key: unknown, hash: Buffer): boolean {
    return this.#find(this.#id(key)) === hash.toString('latin1')
  }

  record(key: unknown, hash: Buffer | null): void {
    if (this.#recentBytes > GENERATION_BYTES_MAX) this.#evictOlder()

    const id = this.#id(key)
    if (!this.#recent.has(id)) this.#recentBytes += id.length + ENTRY_OVERHEAD_BYTES
    this.#recent.set(id, hash?.toString('latin1') ?? '')
  }

  /** Records a subscription that is sent because `isLatest` was false. */
  recordRenewal(key: unknown, hash: Buffer): void {
    const id = this.#id(key)
    this.#hasUnstableHashes ||= this.#find(id) !== undefined
    this.record(key, hash)
    this.#pinned ??= id
  }

  onResponse(key: unknown): void {
    if (this.#pinned !== undefined && this.#pinned === this.#id(key)) this.#pinned = undefined
  }

  #id(key: unknown): string {
    return this.#serializeKey(key).toString('latin1')
  }

  #find(id: string): string | undefined {
    return this.#recent.get(id) ?? this.#older.get(id)
  }

  #evictOlder(): void {
    if (this.#pinned !== undefined) this.#recent.set(this.#pinned, this.#find(this.#pinned) ?? '')
    this.#older = this.#recent
    this.#recent = new Map()
    this.#recentBytes = 0
  }
}
