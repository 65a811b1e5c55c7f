// Reads a schema registry from its topic, in a backup or in the cluster.
import { BufferPool, SCHEMAS_TOPIC, ZERO_UUID } from '@odradek/base'
import { decodeRecords, type RecordBatch } from '@odradek/protocol'
import { canonicalKey, type Key, State } from '@odradek/registry-server/log'
import type { Archive } from '../../archive/archive.ts'
import type { Job } from '../../job.ts'
import { fetchBatches } from '../../leaders.ts'
import { hasCode } from '../../steps.ts'
import { type LogToRestore, wholeLog } from '../plan/roll-forward.ts'
import type { Registry } from '../plan/schemas.ts'
import { Selection } from '../plan/selection.ts'
import { Commits } from '../plan/transactions.ts'
import { isDenied } from './cluster.ts'
import { readPieces, scanPieces } from './pieces.ts'

const PARTITION = { topic: SCHEMAS_TOPIC, partition: 0 }
const ALL_OFFSETS = { series: 0, leaderEpoch: -1, startOffset: 0, cutOffset: Infinity, endOffset: Infinity }

export async function readSavedRegistry(archive: Archive, log: LogToRestore, asOfMs = Infinity) {
  const findings = [...log.findings]
  const selection = new Selection(log, new Commits(asOfMs))
  const pieces = await scanPieces(archive, log.pieces, { visitor: selection, findings })
  return { ...(await replay(selection, readPieces(archive, pieces))), isIntact: findings.length === 0 }
}

/** Empty if the topic does not exist, and undefined if the user may not read it. */
export async function readLiveRegistry({ admin, cluster }: Job): Promise<Registry | undefined> {
  const { values, errors } = await admin
    .describeTopics([SCHEMAS_TOPIC], { includeAuthorizedOperations: true })
    .outcomes()
  const [topic] = values.values()
  const [error] = errors.values()
  if (isDenied(error) || topic?.authorizedOperations?.includes('READ') === false) return undefined
  if (error !== undefined && !hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) throw error

  const log = wholeLog({ ...PARTITION, ...ALL_OFFSETS, topicId: topic?.topicId ?? ZERO_UUID })
  const selection = new Selection(log, new Commits(Infinity))
  if (topic === undefined) return await replay(selection, [])

  const [start] = (await admin.listOffsets([{ ...PARTITION, spec: 'earliest' }])).values()
  const [end] = (await admin.listOffsets([{ ...PARTITION, spec: 'latest' }])).values()
  const options = { buffers: new BufferPool(0), onBorrowed: () => {} }
  const chunks: RecordBatch[][] = []
  for (let { offset } = start; offset < end.offset;) {
    const batches = await fetchBatches(cluster, log, offset, options)
    for (const batch of batches) selection.add(batch)
    chunks.push(batches)
    offset = batches[batches.length - 1].nextOffset
  }
  return await replay(selection, chunks)
}

async function replay(selection: Selection, chunks: AsyncIterable<RecordBatch[]> | RecordBatch[][]): Promise<Registry> {
  const state = new State()
  const settingKeys = new Map<string, Key>()
  let endOffset = 0

  Selection.settle([selection])
  for await (const batches of chunks) {
    const records = batches.flatMap((batch) =>
      decodeRecords(batch).filter(({ offset }) => offset < selection.keptBelow(batch))
    )
    for (const { key: keyBytes, value, offset } of records) {
      try {
        const key: Key = JSON.parse(String(keyBytes))
        if (key.keytype === 'SCHEMA') endOffset = offset + 1
        state.replay({ key, value: value?.length ? JSON.parse(String(value)) : null }, offset)
        if (['CONFIG', 'MODE', 'CONTEXT'].includes(key.keytype)) settingKeys.set(String(keyBytes), canonicalKey(key))
      } catch {
        // A registry skips malformed records too.
      }
    }
  }
  return { state, settingKeys: [...settingKeys.values()], endOffset }
}
