// Bugs in how a broker keeps a producer's pipelined batches in order after it has refused one.
import type { Mutant } from './mutant.ts'

const RULES = 'packages/broker/src/produce/refused-batches.ts'
const HANDLER = 'packages/broker/src/handlers/00-produce.ts'
const TESTS = 'packages/broker/test/produce/refused-batches.test.ts'

export const producerMutants: readonly Mutant[] = [
  {
    name: 'missing entries: an omitted offset counts as part of the transaction',
    breaks: 'T1',
    file: 'packages/client/src/producer/transactions.ts',
    edits: [['findOmitted(offsets, new Set(listResultKeys(response, topics)))', 'undefined']],
    killedBy: {
      file: 'packages/client/test/producer/transaction-states.test.ts',
      title: 'a commit waits until the response to TxnOffsetCommit includes every offset'
    }
  },
  {
    name: 'missing entries: an omitted partition counts as added',
    breaks: 'T1',
    file: 'packages/client/src/producer/transactions.ts',
    edits: [[' ?? findOmitted(queues, new Set(added))', '']],
    killedBy: {
      file: 'packages/client/test/producer/transaction-states.test.ts',
      title: 'a partition that the response to AddPartitionsToTxn omits'
    }
  },
  {
    name: 'missing entries: a batch counts as not written after a timeout',
    breaks: 'P1',
    file: 'packages/client/src/producer/sender.ts',
    edits: [['if (!failure?.retriable) this.#identity', 'this.#identity']],
    killedBy: {
      file: 'packages/client/test/producer/sender.test.ts',
      title: 'a retry that is out of order keeps its sequence'
    }
  },
  {
    name: 'refused batches: the batch behind a refused one reaches the log',
    breaks: 'D1',
    file: HANDLER,
    edits: [['if (earlierError !== ErrorCode.NONE)', 'if (false)']],
    killedBy: { file: TESTS, title: 'the batches behind a refused one get its error' }
  },
  {
    name: 'refused batches: a batch that fails after its append is not remembered',
    breaks: 'D1',
    file: HANDLER,
    edits: [['broker.refusedBatches.add(context, sent, errorCode)', 'void sent']],
    killedBy: { file: TESTS, title: 'a batch that was appended and then lost also holds back the next one' }
  },
  {
    name: 'refused batches: only the latest refusal counts',
    breaks: 'D1',
    file: RULES,
    edits: [['const SEQUENCES_KEPT = 10', 'const SEQUENCES_KEPT = 1']],
    killedBy: { file: TESTS, title: 'a pipelining producer stores each in order and gets no sequence error' }
  },
  {
    name: "refused batches: a refusal expires with its connection's first",
    breaks: 'D1',
    file: RULES,
    edits: [['refusals.lastRequest = lastRequest', '']],
    killedBy: { file: TESTS, title: "a refusal still counts when its connection's earlier refusal expires" }
  },
  {
    name: 'refused batches: a real gap is never reported',
    breaks: 'X2',
    file: RULES,
    edits: [['refusals.byProducer.set(key, { ...refusal, sequences: withSequence(refusal, batch) })', '']],
    killedBy: { file: TESTS, title: 'a producer that gives up a refused batch gets a sequence error' }
  },
  {
    name: 'refused batches: a batch is refused although its predecessor is stored',
    breaks: 'X2',
    file: RULES,
    edits: [[' && !isStored(sequence)', '']],
    killedBy: { file: TESTS, title: 'a refusal affects no other producer, partition or connection' }
  },
  {
    name: 'refused batches: a corrupt batch fails the next one',
    breaks: 'X2',
    file: RULES,
    edits: [[' && errorCode !== ErrorCode.CORRUPT_MESSAGE', '']],
    killedBy: { file: TESTS, title: 'an error that concerns one batch alone is not repeated for the next' }
  },
  {
    name: 'refused batches: refusals outlive their connection',
    breaks: 'X1',
    file: 'packages/broker/src/node/broker-server.ts',
    edits: [['this.refusedBatches.forget(connectionId)', '']],
    killedBy: { file: TESTS, title: 'refusals end with their connection' }
  }
]
