// The history of a simulated quorum: votes, leaders, batches, and the disks that have them. It checks the rules of
// elections and commits when they apply, because a broken rule loses records only after several further faults.
import assert from 'node:assert/strict'

export interface Entry {
  readonly baseOffset: number
  readonly nextOffset: number
  readonly epoch: number
  /** The hash of all batches up to this one. */
  readonly chain: string
  /** The ids of the voters after this batch. */
  readonly voters: readonly number[]
  /** The offset of the batch that has named these voters; -1 for the first voters. */
  readonly votersOffset: number
}

export class QuorumOracle {
  /** The committed batches by base offset. */
  readonly committed = new Map<number, Entry>()
  /** The process that led each epoch. */
  readonly #leaders = new Map<number, string>()
  /** By epoch: the candidate of each voter. */
  readonly #votes = new Map<number, Map<number, number>>()
  /** By end offset and epoch: the hash of the log, and the members that have synced it. */
  readonly #logs = new Map<string, { readonly chain: string; readonly holders: Set<number> }>()
  /** The committed batches by their end; an empty log ends at 0. */
  readonly #ends = new Map<number, Entry>()

  constructor(voters: readonly number[]) {
    this.#ends.set(0, { baseOffset: 0, nextOffset: 0, epoch: 0, chain: '', voters, votersOffset: -1 })
  }

  /** L1: logs that agree at an offset are equal before it. */
  record(entry: Entry): void {
    const known = this.#logs.get(nameOf(entry))
    if (known === undefined) this.#logs.set(nameOf(entry), { chain: entry.chain, holders: new Set() })
    else assert.ok(known.chain === entry.chain, `logs differ below ${nameOf(entry)}`)
  }

  /** The member has the batch on its disk. */
  sync(id: number, entry: Entry): void {
    this.#logs.get(nameOf(entry))?.holders.add(id)
  }

  /** The committed batch that ends at `offset`. */
  entryBefore(offset: number): Entry {
    return this.#ends.get(offset) ?? assert.fail(`a log begins at ${offset}, where no committed batch ends`)
  }

  /**
   * K1: new records are committed by a batch of the leader's own epoch that a majority of the current voters has
   * synced.
   */
  commit(entries: readonly Entry[], logEnd: Entry): void {
    const last = entries.at(-1)
    if (last !== undefined && !this.committed.has(last.baseOffset)) {
      assert.equal(last.epoch, logEnd.epoch, `${nameOf(last)} is committed without a record of the leader's epoch`)
      const holders = logEnd.voters.filter((id) => this.#logs.get(nameOf(last))?.holders.has(id))
      assert.ok(
        isMajority(holders, logEnd),
        `${nameOf(last)} is committed, which of the voters ${logEnd.voters} only [${holders}] have`
      )
    }
    for (const entry of entries) {
      const known = this.committed.get(entry.baseOffset)
      assert.ok(
        known === undefined || known.chain === entry.chain,
        `offset ${entry.baseOffset} was committed as something else`
      )
      this.committed.set(entry.baseOffset, entry)
      this.#ends.set(entry.nextOffset, entry)
    }
  }

  /** K3: the voters change only when their last change and a record of the leader's epoch are committed. */
  changeVoters(before: Entry, epoch: number): void {
    const isSettled = before.votersOffset < 0 || this.committed.get(before.votersOffset) !== undefined
    assert.ok(isSettled, `the voters change again before their change at offset ${before.votersOffset} is committed`)
    const hasCommitted = this.committed.values().some((entry) => entry.epoch === epoch)
    assert.ok(hasCommitted, `the leader of epoch ${epoch} changes the voters before it has committed a record`)
  }

  /** K1: a voter has one vote in an epoch, across its restarts. */
  vote(epoch: number, voter: number, candidate: number): void {
    const votes = this.#votes.get(epoch) ?? new Map<number, number>()
    assert.equal(votes.get(voter) ?? candidate, candidate, `node ${voter} votes for two candidates in epoch ${epoch}`)
    this.#votes.set(epoch, votes.set(voter, candidate))
  }

  /** K1: an epoch has one leader, for which a majority has voted. A restarted member counts as another one. */
  lead(epoch: number, { id, life }: { id: number; life: string }, logEnd: () => Entry): void {
    const known = this.#leaders.get(epoch)
    if (known === life) return
    assert.equal(known, undefined, `epoch ${epoch} has two leaders`)
    this.#leaders.set(epoch, life)
    this.vote(epoch, id, id)
    const granting = logEnd().voters.filter((voter) => this.#votes.get(epoch)?.get(voter) === id)
    assert.ok(
      isMajority(granting, logEnd()),
      `node ${id} leads epoch ${epoch} with the votes [${granting}] of ${logEnd().voters}`
    )
  }
}

function nameOf({ nextOffset, epoch }: Entry): string {
  return `offset ${nextOffset} of epoch ${epoch}`
}

function isMajority(ids: readonly number[], { voters }: Entry): boolean {
  return 2 * ids.length > voters.length
}
