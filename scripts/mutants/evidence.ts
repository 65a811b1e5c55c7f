// Bugs by which the doctor's advice, or the command that follows it, aborts a live transaction.
import type { Mutant } from './mutant.ts'

const file = 'packages/operations/src/cluster/transactions.ts'
const TEST = 'packages/operations/test/checkup/evidence.sim.ts'
const LIVE = { file: TEST, title: 'a live transaction is not aborted, even if ACLs hide it or its coordinator moves' }
const breaks = 'only a transaction that is proven to hang is aborted'

export const evidenceMutants: readonly Mutant[] = [
  {
    name: 'evidence: a transaction that has ended counts as hanging',
    breaks,
    file,
    edits: [["!== startOffset) return 'ended'", "=== -2) return 'ended'"]],
    killedBy: { file: TEST, title: 'a transaction that ends while the coordinators are asked does not hang' }
  },
  {
    name: 'evidence: ACLs cannot hide a transaction',
    breaks,
    file,
    edits: [['await seesAllTransactions(admin)', 'true']],
    killedBy: LIVE
  },
  {
    name: 'evidence: every producer is visible',
    breaks,
    file,
    edits: [['visible.has(producerId)', 'true']],
    killedBy: LIVE
  },
  {
    name: 'evidence: a coordinator cannot move during a listing',
    breaks,
    file,
    edits: [[' && epochs === (await readCoordinatorEpochs(admin))', '']],
    killedBy: LIVE
  },
  {
    name: 'evidence: a young transaction is aborted',
    breaks,
    file,
    edits: [['unread.isTransactionLate && ', '']],
    killedBy: LIVE
  },
  {
    name: 'evidence: a young transaction is as late as the oldest in its partition',
    breaks,
    file,
    edits: [[' && startOffset <= offset', '']],
    killedBy: { file: TEST, title: 'with incomplete lists, only the oldest transaction is late' }
  }
]
