import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, ZERO_UUID } from '@odradek/base'
import { encodeBatch, encodeEndTransactionMarker, RecordBatch, TransactionLogValue } from '@odradek/protocol'
import { Selection } from '../src/restore/plan/selection.ts'
import { Commits } from '../src/restore/plan/transactions.ts'

const OPEN_MS = 10
const VERSION = Buffer.alloc(2)
const LOG = {
  topic: 'orders',
  topicId: ZERO_UUID,
  partition: 0,
  series: 0,
  leaderEpoch: 0,
  startOffset: 0,
  certainOffset: 0,
  pieces: [],
  findings: [],
  endOffset: 1000
}

/** One producer and three brokers whose clocks differ. Some markers take far longer than a whole transaction. */
function createHistory(seed: number, { bumpsEpoch = false, skewMs = 0, stallMs = 40, hasEventTime = false }) {
  const random = createPrng(seed)
  const skews = [-skewMs, 0, skewMs]
  const [decisions, ...logs]: { batch: RecordBatch; atMs: number }[][] = [[], [], [], []]
  let now = hasEventTime ? 1_000_000 : 1000
  const transactions = Array.from({ length: 8 }, (_, index) => {
    const producer = { producerId: 7, producerEpoch: bumpsEpoch ? index : 0 }
    const ended = { ...producer, producerEpoch: bumpsEpoch ? index + 1 : 0, coordinatorEpoch: 0 }
    const type = random.below(4) === 0 ? 'ABORT' : 'COMMIT'
    const [startMs, decidedMs] = [now, now + OPEN_MS]
    const times = { transactionStartTimestampMs: startMs, transactionLastUpdateTimestampMs: decidedMs }
    const state = TransactionLogValue.encode({ ...ended, ...times, transactionStatus: type === 'COMMIT' ? 2 : 3 }, 0)
    const records = [{ key: VERSION, value: Buffer.concat([VERSION, state]) }]
    decisions.push({ batch: new RecordBatch(encodeBatch({ baseOffset: index, records }), 0), atMs: decidedMs })
    const parts = logs.map((log, partition) => {
      const atMs = decidedMs + random.below(random.pick([3, stallMs]))
      const batch = new RecordBatch(
        encodeBatch({
          ...producer,
          baseOffset: log.length,
          isTransactional: true,
          baseSequence: 0,
          timestamp: hasEventTime ? 1 : startMs + 1,
          records: [{}]
        }),
        0
      )
      const marker = encodeEndTransactionMarker({
        ...ended,
        type,
        baseOffset: log.length + 1,
        timestamp: atMs + skews[partition]
      })
      log.push({ batch, atMs: startMs }, { batch: new RecordBatch(marker, 0), atMs })
      now = Math.max(now, atMs)
      return batch
    })
    return { type, decidedMs, completeMs: now, parts }
  })
  return { decisions, logs, transactions, endMs: now }
}

function select(
  { decisions, logs }: ReturnType<typeof createHistory>,
  { asOfMs = Infinity, cutMs = Infinity }
): Selection[] {
  const cut = (log: typeof decisions) => ({ ...LOG, cutOffset: log.filter(({ atMs }) => atMs <= cutMs).length })
  const commits = new Commits(asOfMs)
  const visitor = commits.follow({ ...cut(decisions), endOffset: decisions.length })
  for (const { batch } of decisions) visitor.add(batch)
  visitor.end()
  const selections = logs.map((log) => new Selection(cut(log), commits))
  for (const [index, log] of logs.entries()) for (const { batch } of log) selections[index].add(batch)
  Selection.settle(selections)
  return selections
}

for (const kind of [
  { bumpsEpoch: true, skewMs: 60 },
  { bumpsEpoch: false, skewMs: OPEN_MS / 2 - 1 }
]) {
  test(`no time and no cut tears a transaction: ${JSON.stringify(kind)}`, () => {
    for (let seed = 1; seed <= 4; seed++) {
      const history = createHistory(seed, kind)
      const times = Array.from({ length: history.endMs - 990 }, (_, index) => 1000 + index)
      for (const wanted of times.flatMap((ms) => [
        { ms, asOfMs: ms },
        { ms, cutMs: ms }
      ])) {
        const selections = select(history, wanted)
        for (const { type, decidedMs, completeMs, parts } of history.transactions) {
          const { length } = parts.filter((batch, index) => selections[index].keptBelow(batch) > batch.baseOffset)
          const mayBeKept = type === 'COMMIT' && decidedMs - kind.skewMs <= wanted.ms
          const mayBeDropped = type === 'ABORT' || completeMs > wanted.ms
          assert.ok((length === 3 && mayBeKept) || (length === 0 && mayBeDropped), `seed ${seed} at ${wanted.ms}`)
        }
      }
    }
  })
}

test('a batch that begins within the one before it is reported and omitted', () => {
  const selection = new Selection({ ...LOG, cutOffset: LOG.endOffset }, new Commits(Infinity))
  const records = [{ value: 'a' }, { value: 'b' }]
  const batches = [0, 1, 3].map((baseOffset) => new RecordBatch(encodeBatch({ baseOffset, records, timestamp: 1 }), 0))
  for (const batch of batches) selection.add(batch)

  const kept = batches.filter((batch) => selection.keptBelow(batch) > 0).map(({ baseOffset }) => baseOffset)
  assert.deepEqual(kept, [0, 3])
  assert.deepEqual(selection.overlapping, new Set([2]))
})

test("the markers decide atomically when compaction has removed the coordinator's decisions", () => {
  for (let seed = 1; seed <= 4; seed++) {
    const history = { ...createHistory(seed, { bumpsEpoch: false, skewMs: 0 }), decisions: [] }
    for (let asOfMs = 1000; asOfMs <= history.endMs; asOfMs++) {
      const selections = select(history, { asOfMs })
      assert.ok(!selections.some(({ maySplitTransaction }) => maySplitTransaction), `seed ${seed} at ${asOfMs}`)
      for (const { type, completeMs, parts } of history.transactions) {
        const { length } = parts.filter((batch, index) => selections[index].keptBelow(batch) > batch.baseOffset)
        assert.equal(length, type === 'COMMIT' && completeMs <= asOfMs ? 3 : 0, `seed ${seed} at ${asOfMs}`)
      }
    }
  }
})

test('a stalled commit of event-time records is never split without notice', () => {
  for (let seed = 1; seed <= 8; seed++) {
    const history = { ...createHistory(seed, { stallMs: seed * 100, hasEventTime: true }), decisions: [] }
    for (const { atMs: asOfMs } of history.logs.flat()) {
      const selections = select(history, { asOfMs })
      const isReported = selections.some(({ maySplitTransaction }) => maySplitTransaction)
      for (const { parts } of history.transactions) {
        const { length } = parts.filter((batch, index) => selections[index].keptBelow(batch) > batch.baseOffset)
        assert.ok(length === 0 || length === 3 || isReported, `seed ${seed} at ${asOfMs}`)
      }
    }
  }
})
