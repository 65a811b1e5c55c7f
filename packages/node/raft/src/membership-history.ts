// The sets of voters in the log with their offsets. The newest one applies immediately, committed or not (KIP-853); a
// truncation makes the previous one apply again.
import { decodeControlRecords, type RecordBatch } from '@odradek/protocol'
import { type MembershipEntry, type QuorumMembership, votersFromRecord } from './voter-set.ts'

export class MembershipHistory {
  /** Ascending, never empty. */
  #entries: MembershipEntry[]

  constructor(first: MembershipEntry) {
    this.#entries = [first]
  }

  get latest(): MembershipEntry {
    return this.#entries[this.#entries.length - 1]
  }

  /** The voters for the records before `offset`, for a snapshot that ends there. */
  before(offset: number): QuorumMembership {
    return (this.#entries.findLast((entry) => entry.offset < offset) ?? this.#entries[0]).membership
  }

  add(offset: number, membership: QuorumMembership): void {
    this.#entries.push({ offset, membership, votersBefore: this.latest.membership.voters })
  }

  /** Reads a control batch. Returns true when it defines the voters. */
  read(batch: RecordBatch): boolean {
    if (!batch.isControl) return false
    let { kraftVersion, voters } = this.latest.membership
    let hasChanged = false
    for (const { record } of decodeControlRecords(batch)) {
      if (record.type === 'KRAFT_VERSION') kraftVersion = record.value.kRaftVersion
      else if (record.type === 'KRAFT_VOTERS') voters = votersFromRecord(record.value)
      else continue
      hasChanged = true
    }
    if (hasChanged) this.add(batch.baseOffset, { kraftVersion, voters })
    return hasChanged
  }

  /** The log now ends at `endOffset`. Returns true when that changes the voters. */
  truncate(endOffset: number): boolean {
    const { latest } = this
    this.#entries = this.#entries.filter(({ offset }, index) => index === 0 || offset < endOffset)
    return this.latest !== latest
  }

  reset(first: MembershipEntry): void {
    this.#entries = [first]
  }
}
