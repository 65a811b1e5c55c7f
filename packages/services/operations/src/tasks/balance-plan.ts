// The moves that balance a cluster.
import type { DiskMove, Move } from '@odradek/placement'

export interface BalancePlan {
  readonly moves: readonly Move[]
  /** Moves between log directories, for the replicas that stay on their brokers. */
  readonly diskMoves: readonly (DiskMove & { readonly brokerId: number })[]
  readonly hasSeveralDisks: boolean
}
