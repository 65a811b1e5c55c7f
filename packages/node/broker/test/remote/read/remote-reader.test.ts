import assert from 'node:assert/strict'
import { ErrorCode } from '@odradek/protocol'
import type { RemoteRead, RemoteReadOptions } from '@odradek/storage'
import { RemoteReader } from '../../../src/remote/read/remote-reader.ts'
import { away, before, ID, offsetsIn, type Replica, replicaTest, span } from '../replica.ts'

const ALL = { maxBytes: 10_000, minOneBatch: true }
const COMMITTED = { ...ALL, needsAborted: true }

function openReader(replica: Replica) {
  const source = {
    checks: replica.checks,
    gaps: 0,
    offload: away,
    scrub: away,
    giveUp: away,
    segments: undefined as Replica['segments'] | undefined,
    onGap(): void {
      this.gaps++
    },
    async refresh() {
      this.segments = await replica.metadata.catchUp(ID)
      return this.segments
    }
  }
  const reader = new RemoteReader(replica.services, replica.chunks, source, replica.partition)
  /** Polls again after one load, as a fetch does. */
  const fetch = async (offset: number, options: RemoteReadOptions = ALL): Promise<RemoteRead> => {
    const first = reader.poll(offset, options)
    if (!('isDone' in first)) return first
    while (!first.isDone) await replica.sleep(20)
    const second = reader.poll(offset, options)
    return 'isDone' in second ? assert.fail('a second load') : second
  }
  const readAll = async (): Promise<number[]> => {
    const offsets: number[] = []
    for (let offset = 0; offset < replica.log.logEndOffset;) {
      const read = await reader.read(offset, ALL)
      assert.ok(read.nextOffset > offset)
      offsets.push(...offsetsIn(read))
      offset = read.nextOffset
    }
    return offsets
  }
  return { reader, source, fetch, readAll }
}

const ranges = (txns: RemoteRead['aborted']) =>
  (txns ?? []).map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset])

replicaTest(
  'fetches of one offset share a load, whose end wakes consumers and frees its slot',
  'ab|cd|e',
  async (replica) => {
    await replica.tier()
    const { reader, fetch } = openReader(replica)
    const woken: string[] = []
    for (const end of ['logEnd', 'highWatermark'] as const)
      replica.partition.fetchWaiters.add({ end, finish: () => woken.push(end) })
    replica.set('remote.log.reader.max.pending.tasks', 1)
    const loads = [0, 0, 2].map((offset) => reader.poll(offset, ALL))
    await replica.sleep()
    assert.deepEqual(loads, [{ isDone: true }, { isDone: true }, { isDone: false }])
    assert.deepEqual(woken, ['highWatermark'])
    assert.deepEqual(offsetsIn(await fetch(0)), [0, 1])
    assert.equal(replica.store.calls.fetchSegment, 1)
    assert.deepEqual(offsetsIn(await fetch(2)), [2, 3])
  }
)

replicaTest('a failed load is an error for one fetch, and is tried again after a pause', 'ab|c', async (replica) => {
  await replica.tier()
  const { reader, fetch } = openReader(replica)
  before(replica.storage, 'fetchSegment', away)
  assert.equal((await fetch(0)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  const load = reader.poll(0, ALL)
  await replica.sleep(400)
  assert.deepEqual(load, { isDone: false })
  assert.equal(replica.suspicions, 0)
  assert.deepEqual(offsetsIn(await fetch(0)), [0, 1])
})

replicaTest('an offset that expires during its load is out of range, and no failure', 'ab|c', async (replica) => {
  await replica.tier()
  const { fetch } = openReader(replica)
  before(replica.storage, 'fetchSegment', () => replica.log.advanceLogStartOffset(1) && away())
  for (const offset of [0, 4]) assert.equal((await fetch(offset)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  assert.deepEqual(replica.warnings, [])
})

replicaTest(
  'a fetch keeps its limits across chunks, and holds their memory until it is sent',
  'abcd|ef|g',
  async (replica) => {
    await replica.tier()
    const { fetch } = openReader(replica)
    let held = 0
    replica.chunks.memory.hold = () => {
      held++
      return () => held--
    }
    for (const offset of [0, 2, 4]) (await fetch(offset)).release?.()
    for (const [limits, expected] of [
      [{}, [1, 2, 3, 4, 5]],
      [{ maxBytes: 3 * 69 }, [1, 2, 3]],
      [{ maxBytes: 1 }, [1]],
      [{ maxBytes: 1, minOneBatch: false }, []],
      [{ endOffset: 3 }, [1, 2]],
      [{ endOffset: 1 }, []]
    ] as const) {
      const read = await fetch(1, { ...ALL, ...limits })
      assert.deepEqual(offsetsIn(read), expected)
      assert.equal(read.nextOffset, 1 + expected.length)
      assert.deepEqual(read.sizeInBytes, 69 * expected.length)
      assert.deepEqual(held, read.buffers.length)
      read.release?.()
    }
  }
)

replicaTest('every read names the aborted transactions that overlap it', 'xyaX|x!xb|cYyd|XYxe|fX', async (replica) => {
  for (const segment of replica.log.state.segments.slice(0, -1)) await replica.copier.copy(segment)
  await replica.dropLocal()
  const { reader, fetch } = openReader(replica)
  const aborted = [
    [0, 3],
    [1, 9],
    [6, 12],
    [10, 13],
    [14, 17]
  ]
  const over = (from: number, to: number) => aborted.filter(([first, last]) => last >= from && first < to)
  for (let from = 0; from < 16; from++)
    for (let to = from + 1; to <= 16; to++) {
      assert.deepEqual(ranges(await reader.abortedTransactions(from, to)), over(from, to), `${from} to ${to}`)
      const read = await fetch(from, { ...COMMITTED, endOffset: to })
      assert.deepEqual(
        ranges(read.aborted).sort((a, b) => a[1] - b[1]),
        over(from, read.nextOffset),
        `${from} to ${to}`
      )
    }
})

replicaTest(
  'a transaction that an unclean election decides again is not served from the cache',
  'xa|b!',
  async (replica) => {
    await replica.tier()
    const { fetch } = openReader(replica)
    assert.deepEqual((await fetch(0, COMMITTED)).aborted, [])
    await replica.log.truncateTo(3)
    await replica.write('^X')
    assert.deepEqual(ranges((await fetch(0, COMMITTED)).aborted), [[0, 3]])
  }
)

replicaTest('records and markers that an unclean election has replaced are not served', 'x^a!|b', async (replica) => {
  await replica.copyFromPeer('xX|')
  await replica.tier()
  const { reader } = openReader(replica)
  const read = await reader.read(0, COMMITTED)
  assert.deepEqual(offsetsIn(read), [0])
  assert.deepEqual(read.aborted, [])
  assert.deepEqual(offsetsIn({ buffers: [(await reader.readCopy(0))!] }), [0])
})

for (const texts of [
  ['a_xX|', 'axxX|'],
  ['axxX|', 'a_xX|'],
  ['a__X|', 'axxX|']
])
  replicaTest(`the copies ${texts.join(' and ')} give all records with their outcome`, 'axxX|b', async (replica) => {
    for (const text of texts) await replica.copyFromPeer(text)
    await replica.dropLocal()
    const { reader, readAll } = openReader(replica)
    assert.deepEqual([await readAll(), ranges(await reader.abortedTransactions(0, 4))], [[0, 1, 2, 3, 4], [[1, 3]]])
    assert.equal(offsetsIn({ buffers: [(await reader.readCopy(1))!] })[0], 1)
  })

replicaTest('a reader passes the gaps of compaction', 'ab__c__|_d_|e', async (replica) => {
  await replica.tier()
  assert.deepEqual(await openReader(replica).readAll(), [0, 1, 4, 8, 10])
})

replicaTest('no reader or search passes offsets that the metadata lacks', 'ab|cd|ef|g', async (replica) => {
  for (const index of [0, 2]) await replica.copier.copy(replica.log.state.segments[index])
  await replica.dropLocal()
  const { reader, source, readAll } = openReader(replica)
  for (const search of [readAll, () => reader.offsetForTimestamp(1003), () => reader.abortedTransactions(0, 5)])
    await assert.rejects(search, /offsets 2 to 3 are neither/)
  assert.equal(source.gaps, 3)
})

for (const part of ['log', 'offset', 'transaction', 'timestamp'] as const)
  for (const harm of ['missing', 'damaged'])
    replicaTest(
      `a copy whose ${part} object is ${harm} fails once, and then another is read`,
      'xaXb|c',
      async (replica) => {
        await replica.tier()
        await replica.copyFromPeer('xaXb|')
        const { reader } = openReader(replica)
        if (harm === 'missing') replica.lose(0, part)
        else replica.parts(0).set(part, Buffer.alloc(35, 1))
        const read = async () => [
          (await reader.offsetForTimestamp(1001))?.offset,
          ranges((await reader.read(0, COMMITTED)).aborted)
        ]
        await assert.rejects(read, { code: harm === 'missing' ? 'REMOTE_NOT_FOUND' : 'REMOTE_CORRUPT' })
        assert.ok(replica.checks.isDoubted(replica.copies[0]))
        await replica.checks.review(replica.signal)
        assert.deepEqual(await read(), [1, [[0, 2]]])
      }
    )

replicaTest('a missing producer snapshot does not end the search for markers', 'xa|bX|c', async (replica) => {
  await replica.tier()
  const { reader } = openReader(replica)
  before(replica.storage, 'fetchIndex', away)
  await assert.rejects(reader.abortedTransactions(0, 1), /away/)
  replica.lose(0, 'producerSnapshot')
  assert.deepEqual(ranges(await reader.abortedTransactions(0, 1)), [[0, 3]])
})

replicaTest('the search for markers ends where no transaction is open', 'x!|xX|c', async (replica) => {
  await replica.tier()
  replica.lose(1, 'transaction')
  assert.deepEqual(await openReader(replica).reader.abortedTransactions(0, 2), [])
})

replicaTest(
  'a repair gets the intact batches of a damaged copy, and an error from a store that is away',
  'abcd|e',
  async (replica) => {
    await replica.copier.copyAll()
    replica.flip(0, 1)
    const { reader } = openReader(replica)
    before(replica.storage, 'fetchSegment', away)
    await assert.rejects(reader.readCopy(0), /away/)
    ;(await reader.readCopy(0))?.fill(0)
    assert.deepEqual(offsetsIn({ buffers: [(await reader.readCopy(0))!] }), [0])
    assert.equal(await reader.readCopy(1), undefined)
    assert.equal(await reader.readCopy(4), undefined)
    assert.equal(replica.store.calls.fetchSegment, 4)
  }
)

for (const [field, position] of Object.entries({ offset: 69 + 7, 'leader epoch': 15 }))
  replicaTest(`a batch whose ${field} has changed on its way is not served`, 'ab__|c', async (replica) => {
    await replica.tier()
    const flip = () => {
      replica.parts(0).get('log')![position] ^= 2
    }
    flip()
    before(replica.storage, 'fetchSegment', flip, 1)
    await assert.rejects(openReader(replica).readAll, /two reads return different bytes/)
  })

replicaTest('searches by time find the first matching record after any log start offset', '', async (replica) => {
  const times = [9, 3, 8, 8, 1, 8, 2, 7, 4, 6, 5, 6]
  replica.timestampAt = (offset) => times[offset]
  await replica.write('abcd|efg|hij|kl')
  await replica.tier()
  for (const start of times.keys()) {
    replica.log.advanceLogStartOffset(start)
    const { reader } = openReader(replica)
    const first = (time: number) => times.findIndex((each, offset) => offset >= start && each >= time)
    assert.equal((await reader.offsetOfMaxTimestamp())?.offset, first(Math.max(...times.slice(start))), `from ${start}`)
    for (const time of [1, 5, 7, 8, 10])
      assert.equal((await reader.offsetForTimestamp(time))?.offset ?? -1, first(time))
  }
})

replicaTest(
  'searches continue in the copies of local segments that are deleted meanwhile',
  'ab|xX|c',
  async (replica) => {
    await replica.copier.copyAll()
    const { reader } = openReader(replica)
    before(replica.log, 'offsetForTimestamp', () => replica.dropLocal(2))
    assert.equal((await reader.offsetForTimestamp(1001))?.offset, 1)
    before(replica.log, 'abortedTransactions', () => replica.dropLocal(4))
    assert.deepEqual(ranges(await reader.abortedTransactions(2, 4)), [[2, 3]])
  }
)

replicaTest('a search passes records that are deleted during it', 'ab|cd|e', async (replica) => {
  await replica.tier()
  const { reader, source } = openReader(replica)
  before(source, 'refresh', () => replica.log.advanceLogStartOffset(2))
  before(replica.storage, 'fetchSegment', () => replica.log.advanceLogStartOffset(3))
  assert.equal((await reader.offsetForTimestamp(0))?.offset, 3)
})

replicaTest('the last copied offset stays when its segment has expired', 'ab|cd', async (replica) => {
  const last = () => openReader(replica).reader.lastCopiedOffset()
  assert.equal(await last(), -1)
  await replica.tier()
  assert.equal(await last(), 1)
  replica.log.advanceLogStartOffset(3)
  await replica.setState(0, 'DELETE_SEGMENT_STARTED')
  assert.equal(await last(), 1)
})

for (const [what, expected] of Object.entries({ nothing: 6, 'the end of the fetch': 1, 'a fault': 1 }))
  replicaTest(`${what} stops a sequential reader from reading ahead`, 'ab|cdefghijklmnop|q', async (replica) => {
    await replica.tier()
    if (what === 'a fault') {
      replica.flip(1, 15)
      await replica.checks.findEvidence(span(15, 16), replica.signal)
    }
    const { fetch } = openReader(replica)
    await replica.chunks.layout(replica.copies[1], { mayLoad: true, isNarrow: false })
    replica.store.calls.fetchSegment = 0
    for (const offset of [0, 1])
      await fetch(offset, { ...ALL, maxBytes: 1, endOffset: what === 'the end of the fetch' ? 2 : 17 })
    await replica.sleep()
    assert.equal(replica.store.calls.fetchSegment, expected)
    await replica.sleep(1_000_000)
    replica.chunks.trim()
    assert.equal(replica.chunks.records.sizeInBytes, 0)
    assert.equal(replica.chunks.indexes.sizeInBytes, 0)
  })

replicaTest(
  'a read names no transaction that begins after it, and needs the index only for read_committed',
  'ax|X|b',
  async (replica) => {
    await replica.tier()
    const { fetch } = openReader(replica)
    const bringBack = replica.lose(1, 'transaction')
    assert.deepEqual(offsetsIn(await fetch(0)), [0, 1])
    bringBack()
    assert.deepEqual((await fetch(0, { ...COMMITTED, maxBytes: 1 })).aborted, [])
  }
)

replicaTest(
  'a commit that an unclean election has replaced does not end the search for markers',
  'x^X|b',
  async (replica) => {
    await replica.copyFromPeer('x!|')
    await replica.tier()
    assert.deepEqual(ranges(await openReader(replica).reader.abortedTransactions(0, 1)), [[0, 1]])
  }
)

replicaTest('of copies with different gaps the one with the earliest record is read', 'abc_de|f', async (replica) => {
  for (const text of ['a_c_de|', 'a____e|']) await replica.copyFromPeer(text)
  await replica.dropLocal()
  assert.deepEqual(await openReader(replica).readAll(), [0, 2, 4, 5, 6])
})

replicaTest(
  'readers keep the quota, and one client leaves room for the loads of others',
  'ab|cd|e',
  async (replica) => {
    await replica.tier()
    const { chunks, services } = replica
    replica.set('remote.log.manager.fetch.max.bytes.per.second', 10)
    await openReader(replica).readAll()
    assert.ok(services.limits.fetchQuota.throttledMs > 10_000)
    for (let reads = 0; reads < 50; reads++) chunks.beginRead('busy')
    assert.deepEqual(
      ['busy', 'quiet'].map((owner) => chunks.beginRead(owner) !== undefined),
      [false, true]
    )
  }
)
