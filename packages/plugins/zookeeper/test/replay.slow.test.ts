// The tree is the fold of its log, and a snapshot is the tree at one moment: both over random requests.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { OPEN_ACL, writeAcl } from '../src/acl.ts'
import { CreateFlag, OpCode } from '../src/codes.ts'
import { DataTree } from '../src/data-tree.ts'
import { JuteReader, JuteWriter } from '../src/jute.ts'
import { type Client, RequestProcessor } from '../src/request-processor.ts'
import { decodeTransaction, encodeTransaction } from '../src/transactions.ts'
import { restoreTree, TreeCapture } from '../src/tree-snapshot.ts'

interface Run {
  readonly tree: DataTree
  readonly records: Buffer[]
  readonly processor: RequestProcessor
  readonly errors: Set<number>
  step(): void
}

const NAMES = ['a', 'b', 'c']

function begin(random: Prng): Run {
  const tree = new DataTree()
  const records: Buffer[] = []
  const errors = new Set<number>()
  const recordWriter = new JuteWriter()
  let nowMs = 1_700_000_000_000
  const processor = new RequestProcessor({
    tree,
    now: () => nowMs++,
    append: (transaction) => records.push(encodeTransaction(recordWriter, transaction)),
    committedZxid: () => tree.lastZxid,
    hasExtendedTypes: true,
    superDigest: undefined
  })
  const clients = new Map<number, Client>()
  const connect = (): Client => {
    const sessionId = processor.createSession(1 + random.below(6000), Buffer.from(`password ${nowMs}`))
    const client: Client = {
      sessionId,
      address: '',
      identities: [],
      abort() {},
      send: (frame) => errors.add(new JuteReader(frame, 16).int32()),
      finish: () => clients.delete(sessionId)
    }
    clients.set(sessionId, client)
    return client
  }
  const path = (): string => {
    let path = ''
    for (let depth = 1 + random.below(3); depth > 0; depth--) path += `/${random.pick(NAMES)}`
    return path
  }
  const write = (writer: JuteWriter, opCode: number): void => {
    const data = random.below(5) === 0 ? null : Buffer.alloc(random.below(20), 120)
    writer.text(path())
    if (opCode === OpCode.delete) writer.int32(random.pick([-1, -1, 0, 1]))
    else if (opCode === OpCode.setData) writer.buffer(data).int32(random.pick([-1, -1, 0, 1]))
    else if (opCode === OpCode.check) writer.int32(random.pick([-1, 0, 1]))
    else {
      const other = { permissions: 1 + random.below(31), scheme: 'ip', id: `10.0.0.${random.below(9)}` }
      if (opCode !== OpCode.setAcl) writer.buffer(data)
      writeAcl(writer, random.pick([OPEN_ACL, [...OPEN_ACL, other]]))
      if (opCode === OpCode.setAcl) writer.int32(-1)
      else if (opCode === OpCode.createTtl) writer.int32(CreateFlag.ttl).int64(1 + random.below(99))
      else writer.int32(opCode === OpCode.createContainer ? 4 : random.below(4))
    }
  }
  const step = (): void => {
    const client = clients.size < 3 ? connect() : random.pick([...clients.values()])
    const writer = new JuteWriter().int32(1)
    const opCode = random.pick([
      OpCode.create,
      OpCode.create,
      OpCode.create2,
      OpCode.createContainer,
      OpCode.createTtl,
      OpCode.setAcl,
      OpCode.delete,
      OpCode.setData,
      OpCode.multi
    ])
    if (random.below(40) === 0) writer.int32(OpCode.closeSession)
    else if (random.below(60) === 0) processor.deleteExpiredZnodes()
    else if (opCode === OpCode.multi) {
      writer.int32(opCode)
      for (let parts = random.below(5); parts > 0; parts--) {
        const part = random.pick([OpCode.create, OpCode.delete, OpCode.setData, OpCode.check])
        write(writer.int32(part).bool(false).int32(-1), part)
      }
      writer.int32(-1).bool(true).int32(-1)
    } else write(writer.int32(opCode), opCode)
    if (writer.length > 4) processor.process(client, writer.take())
  }
  return { tree, records, processor, errors, step }
}

/** Everything that a tree knows, in one order. */
function stateOf(tree: DataTree): object {
  const sorted = <K, V>(map: Iterable<[K, V]>): [K, V][] =>
    [...map].sort(([a], [b]) => (String(a) < String(b) ? -1 : 1))
  return {
    nodes: sorted(tree.nodes).map(([path, { capturedBy: _, children, data, ...rest }]) => {
      return { path, ...rest, data: data?.toString('hex'), children: [...(children ?? [])].sort() }
    }),
    sessions: sorted(tree.sessions).map(([id, { timeoutMs, password }]) => [id, timeoutMs, password.toString()]),
    ephemerals: sorted(tree.ephemerals).map(([id, paths]) => [id, [...paths].sort()]),
    temporary: [...tree.temporary].sort(),
    counts: [tree.lastZxid, tree.lastSessionId, tree.sizeInBytes]
  }
}

test('replaying the log gives the tree again', () => {
  const errors = new Set<number>()
  for (const seed of testSeeds(40)) {
    const run = begin(createPrng(seed))
    for (let count = 0; count < 300; count++) run.step()
    const again = new DataTree()
    for (const record of run.records) again.replay(decodeTransaction(record))
    assert.deepEqual(stateOf(again), stateOf(run.tree), `seed ${seed}`)
    for (const error of run.errors) errors.add(error)
  }
  // the requests cause every possible refusal
  for (const error of [0, -101, -103, -108, -110, -111]) assert.ok(errors.has(error), `error ${error}`)
})

test('a snapshot is the tree at the moment when it began, whatever changes meanwhile', () => {
  for (const seed of testSeeds(40)) {
    const random = createPrng(seed)
    const run = begin(random)
    for (let count = random.below(300); count > 0; count--) run.step()
    const before = stateOf(run.tree)
    const position = run.records.length
    const capture = new TreeCapture(run.tree, 1)
    const snapshot: Buffer[] = []
    for (let records = capture.next(2); records !== undefined; records = capture.next(2)) {
      snapshot.push(...records)
      for (let count = random.below(20); count > 0; count--) run.step()
    }
    const restored = restoreTree(snapshot)
    assert.deepEqual(stateOf(restored), before, `seed ${seed}`)
    for (const record of run.records.slice(position)) restored.replay(decodeTransaction(record))
    assert.deepEqual(stateOf(restored), stateOf(run.tree), `seed ${seed}, with the log behind it`)
  }
})
