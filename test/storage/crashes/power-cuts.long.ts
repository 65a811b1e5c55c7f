// Cuts the power of real file systems under a node that syncs: ext4 and XFS, each in an image file on a loop device.
// A cut is the kernel's shutdown call without a flush of its log, so only what has reached the device remains. It hits
// a node under load, right after a clean stop, or during its recovery. Every acknowledged record must then be readable
// once and in order, and no aborted record. It needs root on Linux, e2fsprogs and xfsprogs:
//
//   node test/storage/crashes/power-cuts.long.ts      CUTS=30 for more cuts of each file system, SEED=7 for other times
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPrng } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { eventually } from '../../client/eventually.ts'
import { freePort, shortBrokerSessions, startBroker, temporaryDir } from '../../support/brokers.ts'

// A mount namespace that another program creates would keep a copy of the mount, and `mount` would then return the
// file system that is shut down. So the mounts are private to this process.
if (process.env.ODRADEK_OWN_MOUNTS === undefined) {
  const command = ['--mount', process.execPath, ...process.execArgv, import.meta.filename]
  const env = { ...process.env, ODRADEK_OWN_MOUNTS: '1' }
  const { status, error } = spawnSync('unshare', command, { stdio: 'inherit', env })
  if (error !== undefined) console.error(`This needs the command unshare of Linux: ${error.message}`)
  process.exit(status ?? 1)
}

const CUT_COUNT = Number(process.env.CUTS ?? 6)
const KINDS = ['under load', 'after a clean stop', 'during the recovery', 'under load'] as const
const PARTITIONS = [0, 1, 2, 3, 4, 5]
const TOPICS = ['plain', 'transactional']

class LoopDisk implements Disposable {
  readonly #folder = temporaryDir('power-cuts')
  readonly #image = `${this.#folder}/image`
  readonly mountPoint = `${this.#folder}/mount`
  #isMounted = false

  format(fileSystem: string): void {
    mkdirSync(this.mountPoint)
    writeFileSync(this.#image, '')
    truncateSync(this.#image, 2 ** 30)
    execFileSync(`mkfs.${fileSystem}`, ['-q', this.#image])
    this.remount()
  }

  /** ext4 implements the same call as XFS. */
  cutPower(): void {
    execFileSync('xfs_io', ['-x', '-c', 'shutdown', this.mountPoint])
    assert.throws(() => writeFileSync(`${this.mountPoint}/probe`, 'x'), { code: 'EIO' })
  }

  remount(): void {
    this.#unmount()
    execFileSync('mount', ['-o', 'loop', this.#image, this.mountPoint])
    this.#isMounted = true
    writeFileSync(`${this.mountPoint}/probe`, '')
  }

  #unmount(): void {
    if (this.#isMounted) execFileSync('umount', [this.mountPoint])
    this.#isMounted = false
  }

  [Symbol.dispose](): void {
    this.#unmount()
    rmSync(this.#folder, { recursive: true })
  }
}

/** Each value is a unique number. The values of one partition ascend. */
class Ledger {
  next = 0
  readonly acknowledged = new Set<number>()
  readonly aborted = new Set<number>()
  /** The values of each transaction that tried to commit. */
  readonly transactions: number[][] = []
}

/** Writes until the returned function is called. A send that fails because of the cut ends its loop. */
function startLoad(brokers: string, ledger: Ledger): () => Promise<void> {
  const kafka = new Kafka({ brokers })
  const timeouts = { 'request.timeout.ms': 1000, 'delivery.timeout.ms': 1500, 'max.block.ms': 3000, 'linger.ms': 0 }
  const producer = kafka.producer(timeouts)
  const transactional = kafka.producer({ ...timeouts, transactionalId: 'load' })
  const text = (value: number): string => String(value).padEnd(value % 97 === 0 ? 80_000 : 200)
  let isStopped = false

  const send = async (partition: number): Promise<void> => {
    const value = ledger.next++
    await producer.send('plain', { partition, value: text(value) })
    ledger.acknowledged.add(value)
  }

  const onPurpose = new Error('aborted on purpose')
  let transactionCount = 0
  const transact = async (): Promise<void> => {
    const values = PARTITIONS.map(() => ledger.next++)
    const isAborted = transactionCount++ % 2 === 0
    if (isAborted) for (const value of values) ledger.aborted.add(value)
    else ledger.transactions.push(values)
    try {
      await transactional.transaction(async (tx) => {
        await Promise.all(values.map((value, partition) => tx.send('transactional', { partition, value: text(value) })))
        if (isAborted) throw onPurpose
      })
      for (const value of values) ledger.acknowledged.add(value)
    } catch (error) {
      if (error !== onPurpose) throw error
    }
  }

  const repeat = async (step: () => Promise<void>): Promise<void> => {
    while (!isStopped) await step()
  }
  const loops = Promise.allSettled([...PARTITIONS.map((partition) => repeat(() => send(partition))), repeat(transact)])
  return async () => {
    isStopped = true
    await loops
    await kafka[Symbol.asyncDispose]().catch(() => undefined)
  }
}

async function checkRecords(brokers: string, ledger: Ledger): Promise<void> {
  await using kafka = new Kafka({ brokers })
  // The next producer with this id ends the transaction that the cut has left open.
  await kafka.producer({ transactionalId: 'load' }).initTransactions()

  const assigned = TOPICS.flatMap((topic) => PARTITIONS.map((partition) => ({ topic, partition })))
  const admin = kafka.admin()
  const ends = await eventually(() => admin.listOffsets(assigned.map((each) => ({ ...each, spec: 'latest' as const }))))
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed', fetchMaxWaitMs: 10 })
  consumer.assign(assigned)

  const found = new Set<number>()
  const lastValues = new Map<string, number>()
  const deadline = performance.now() + 60_000
  for (const each of assigned) {
    while ((await consumer.position(each)) < (ends.get(`${each.topic}-${each.partition}`)?.offset ?? Infinity)) {
      assert.ok(performance.now() < deadline, `${each.topic}-${each.partition} can be read to its end`)
      for (const record of await consumer.poll(100)) {
        const [name, value] = [`${record.topic}-${record.partition}`, Number(String(record.value))]
        assert.ok(value > (lastValues.get(name) ?? -1), `${name} has ${value} once and in order`)
        lastValues.set(name, value)
        found.add(value)
      }
    }
  }

  assert.equal(ledger.acknowledged.difference(found).size, 0, 'acknowledged records are lost')
  assert.equal(ledger.aborted.intersection(found).size, 0, 'aborted records are visible')
  for (const values of ledger.transactions)
    assert.equal(new Set(values.map((value) => found.has(value))).size, 1, `the transaction of ${values} is atomic`)
}

for (const fileSystem of ['ext4', 'xfs']) {
  test(`power cuts on ${fileSystem} lose no acknowledged record and reveal no aborted one`, async (t) => {
    const random = createPrng(`${process.env.SEED ?? 1}-${fileSystem}`)
    using disk = new LoopDisk()
    disk.format(fileSystem)
    const overrides = {
      ...shortBrokerSessions,
      // DURABILITY=page-cache shows that the cuts lose unsynced records.
      'odradek.durability': process.env.DURABILITY ?? 'sync',
      'log.segment.bytes': String(2 ** 20),
      'log.flush.offset.checkpoint.interval.ms': '700',
      'log.initial.task.delay.ms': '0'
    }
    const options = { dataDir: `${disk.mountPoint}/data`, port: await freePort(), overrides }
    const ledger = new Ledger()

    for (let cut = 0; cut <= CUT_COUNT; cut++) {
      await using broker = await startBroker(options)
      {
        await using kafka = new Kafka({ brokers: broker.bootstrapServers })
        const topics = TOPICS.map((name) => ({ name, numPartitions: PARTITIONS.length }))
        if (cut === 0) await kafka.admin().createTopics(topics)
      }
      await checkRecords(broker.bootstrapServers, ledger).catch((cause: unknown) => {
        throw new Error(`after ${cut} cuts:\n${broker.output().slice(-4000)}`, { cause })
      })
      assert.doesNotMatch(broker.output(), /has a gap|are lost|journal .* is damaged/)
      if (cut === CUT_COUNT) break

      const kind = KINDS[cut % KINDS.length]
      const wanted = ledger.transactions.length + 3
      const stopLoad = startLoad(broker.bootstrapServers, ledger)
      await eventually(() => assert.ok(ledger.transactions.length >= wanted, 'the load is running'))
      await sleep(random.between(0, 1200))
      if (kind === 'after a clean stop') {
        await stopLoad()
        assert.equal(await broker.stop(), 0)
      }
      disk.cutPower()
      await broker.kill()
      await stopLoad()
      disk.remount()

      if (kind === 'during the recovery') {
        await using recovering = await startBroker(options)
        await sleep(random.between(0, 100))
        disk.cutPower()
        await recovering.kill()
        disk.remount()
      }
      t.diagnostic(`cut ${kind}: ${ledger.acknowledged.size} acknowledged, ${ledger.aborted.size} aborted`)
    }
  })
}
