// The common part of all tests of bad input: it starts the real broker by its command, and after each row asks whether
// others were harmed: a connection that was there before and a new one are answered ApiVersions and write and read a
// record, the broker's memory has not grown by more than RSS_GROWTH_MAX, and it has logged no error of its own.
// ODRADEK_INTEROP_BROKER=apache runs the same rows against Apache Kafka, but those whose response is ours alone.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ApiVersionsRequest, ApiVersionsResponse, ErrorCode, encodeRequestFrame } from '@odradek/protocol'
import { type BrokerProcess, defaultKind, startBroker } from './brokers.ts'
import { batchOf, createTopic, fetchOne, int32, produce, RawClient, valuesOf } from './raw-client.ts'

/** A server lets 40 MiB of garbage gather between two collections (server-heap.mjs), and any test may see all of it. */
const RSS_GROWTH_MAX = (32 + 40) * 1024 * 1024
const HEALTHY_TOPIC = 'healthy'
/**
 * A warm-up load, so that the broker's working memory (young heap, pools) does not count as the growth caused by a
 * test.
 */
const WARM_UP_ROUNDS = 200
const WARM_UP_PIPELINED = 100_000

export class Victim {
  readonly broker: BrokerProcess
  /** Connected from the beginning. */
  readonly client: RawClient

  constructor(broker: BrokerProcess, client: RawClient) {
    this.broker = broker
    this.client = client
  }

  connect(): Promise<RawClient> {
    return RawClient.connect(this.broker.port)
  }

  /** True when the broker closes the connection after these bytes. */
  async isClosedBy(...bytes: Buffer[]): Promise<boolean> {
    const attacker = await this.connect()
    attacker.send(...bytes)
    const isClosed = await attacker.isEndedByBroker()
    attacker.close()
    return isClosed
  }

  isClosedByFrame(frame: Buffer): Promise<boolean> {
    return this.isClosedBy(int32(frame.length), frame)
  }

  async serves(client: RawClient): Promise<void> {
    const versions = await client.call(ApiVersionsRequest, ApiVersionsResponse, 3, {
      clientSoftwareName: 'healthy',
      clientSoftwareVersion: '1'
    })
    assert.equal(versions.errorCode, ErrorCode.NONE)
    const value = `record ${performance.now()}`
    const written = await produce(client, HEALTHY_TOPIC, batchOf(value))
    assert.equal(written.errorCode, ErrorCode.NONE)
    const read = await fetchOne(client, HEALTHY_TOPIC, written.baseOffset)
    assert.equal(read.errorCode, ErrorCode.NONE)
    assert.deepEqual(valuesOf(read.records), [value])
  }

  async servesAll(): Promise<void> {
    await this.serves(this.client)
    const newcomer = await this.connect()
    await this.serves(newcomer)
    newcomer.close()
  }

  /**
   * Makes the broker collect its garbage, and returns the bytes of the objects and buffers that remain; 0 for a JVM.
   */
  async liveBytes(): Promise<number> {
    if (this.broker.kind !== 'odradek') return 0
    const from = this.broker.output().length
    process.kill(this.broker.pid, 'SIGUSR2')
    for (;;) {
      const report = /^live bytes: (\d+)\n/m.exec(this.broker.output().slice(from))
      if (report !== null) return Number(report[1])
      assert.equal(this.broker.exited, false, this.broker.output().slice(-3000))
      await sleep(2)
    }
  }

  /** The processor time of the broker so far; 0 if the system does not report it. */
  cpuMs(): number {
    if (process.platform !== 'linux') return 0
    const stat = readFileSync(`/proc/${this.broker.pid}/stat`, 'utf8')
    const [userTicks, systemTicks] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12)
    return (Number(userTicks) + Number(systemTicks)) * 10
  }

  /** The resident memory of the broker in bytes; 0 if the system does not report it, and for a JVM. */
  rss(): number {
    return this.broker.kind === 'odradek' ? statusBytes(this.broker.pid, 'VmRSS') : 0
  }
}

function statusBytes(pid: number, field: string): number {
  if (process.platform !== 'linux') return 0
  const match = new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
  return Number(match?.[1] ?? 0) * 1024
}

async function pipeline(client: RawClient): Promise<void> {
  const frame = Buffer.concat(
    encodeRequestFrame(ApiVersionsRequest, { apiVersion: 0, correlationId: 0, clientId: null }, {})
  )
  client.send(Buffer.concat(Array.from({ length: WARM_UP_PIPELINED }, () => frame)))
  for (let answered = 0; answered < WARM_UP_PIPELINED; answered++) assert.ok((await client.nextFrame()) !== undefined)
}

export interface RowOptions {
  /** The test runs only against Odradek, because Apache Kafka answers differently or not at all. */
  readonly isOurs?: boolean
  /** The limit for the growth of the resident memory, garbage included. */
  readonly rssGrowthMax?: number
  /**
   * Replaces that limit with one for the memory that survives a collection. With more garbage than fits between two
   * collections, the resident memory rises and falls by up to 100 MiB, and two samples of it say nothing.
   */
  readonly liveGrowthMax?: number
  /** Lines of the level ERROR that the broker may log for this test; none by default. */
  readonly mayLog?: RegExp
}

/** Starts a broker for a suite. `row` defines a test that ends with the checks named at the top of this file. */
export function hostileSuite(overrides: Record<string, string> = {}) {
  let victim: Victim | undefined
  before(async () => {
    // The growth of the young generation would count for whichever test it falls into.
    const env = {
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --max-semi-space-size=2 --import ${import.meta.resolve('./report-live-memory.ts')}`
    }
    // The start of a thread would count as the growth of whichever test it falls into.
    const noThreads = { 'odradek.disk.stall.ms': '0' }
    const broker = await startBroker({ overrides: { ...noThreads, ...overrides }, env })
    victim = new Victim(broker, await RawClient.connect(broker.port))
    await createTopic(victim.client, HEALTHY_TOPIC)
    for (let round = 0; round < WARM_UP_ROUNDS; round++) await victim.serves(victim.client)
    await pipeline(victim.client)
  })
  after(async () => {
    victim?.client.close()
    await victim?.broker[Symbol.asyncDispose]()
  })

  const row = (name: string, run: (victim: Victim) => Promise<void>, options: RowOptions = {}) => {
    const skip = options.isOurs === true && defaultKind === 'apache' ? 'the answer is Odradek’s own' : false
    test(name, { skip, timeout: 180_000 }, async () => {
      assert.ok(victim !== undefined)
      const measure = async (of: Victim) => (options.liveGrowthMax === undefined ? of.rss() : await of.liveBytes())
      const growthMax = options.liveGrowthMax ?? options.rssGrowthMax ?? RSS_GROWTH_MAX
      const bytesBefore = await measure(victim)
      const outputBefore = victim.broker.output().length
      await run(victim)
      await victim.servesAll()
      const growth = (await measure(victim)) - bytesBefore
      assert.ok(growth <= growthMax, `the broker's memory grew by ${(growth / 1048576).toFixed(1)} MiB`)
      if (victim.broker.kind === 'odradek') assertQuiet(victim.broker.output().slice(outputBefore), options.mayLog)
    })
  }
  return { row }
}

function assertQuiet(output: string, mayLog: RegExp | undefined): void {
  const errors = output.split('\n').filter((line) => / (ERROR|FATAL) /.test(line) && mayLog?.test(line) !== true)
  assert.deepEqual(errors, [])
}
