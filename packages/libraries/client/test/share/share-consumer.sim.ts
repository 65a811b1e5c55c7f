// Share consumers on real brokers in virtual time, among failures and among responses that are changed at random.
import assert from 'node:assert/strict'
import { createPrng, type Prng } from '@odradek/base'
import {
  ApiKey,
  ErrorCode,
  type MessageCodec,
  ShareAcknowledgeResponse,
  ShareFetchResponse,
  ShareGroupHeartbeatResponse
} from '@odradek/protocol'
import { testSeeds } from '@odradek/testkit'
import { KafkaError } from '../../src/errors.ts'
import type { Acknowledgement } from '../../src/share/acknowledgements.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { settled } from '../support/settled.ts'
import { countUnfinished, joinShareGroup, LOCK_MS, SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

const PARTITION_COUNT = 3
const PER_PARTITION = 60
const VERDICTS: readonly Acknowledgement[] = ['accept', 'accept', 'accept', 'release', 'renew']
const SESSION_ERRORS = [ErrorCode.SHARE_SESSION_NOT_FOUND, ErrorCode.SHARE_SESSION_LIMIT_REACHED]

const scenario = scenariosOn({
  brokerCount: 2,
  replicas: {
    a: [
      [1, 2],
      [2, 1],
      [1, 2]
    ]
  },
  settings: { ...SHARE_SETTINGS, 'group.share.record.lock.duration.ms': String(LOCK_MS) }
})

async function fill(application: Application): Promise<void> {
  await startAtEarliest(application)
  for (let batch = 0; batch < 4 * PARTITION_COUNT; batch++) {
    await application.fill({ topic: 'a', partition: batch % PARTITION_COUNT }, PER_PARTITION / 4)
  }
}

/** Adds each record to `delivered`, as its partition and its offset. Returns how many were confirmed as accepted. */
async function work(
  application: Application,
  random: Prng,
  delivered: Set<string>,
  stop: AbortSignal
): Promise<number> {
  const isExplicit = random.chance(0.5)
  const consumer = joinShareGroup(application, {
    maxPollRecords: 1 + random.below(20),
    shareAcquireMode: random.pick(['record_limit', 'batch_optimized']),
    shareAcknowledgementMode: isExplicit ? 'explicit' : 'implicit'
  })
  const accepted = new Set<string>()
  /** The acknowledgements of each record that no callback has reported yet, oldest first. */
  const unreported = new Map<string, Acknowledgement[]>()
  consumer.setAcknowledgementCommitCallback(({ partition, offsets }, error) => {
    for (const record of offsets.map((offset) => `${partition}-${offset}`)) {
      assert.ok(delivered.has(record), `${record} was acknowledged and never delivered`)
      const verdict = isExplicit ? unreported.get(record)?.shift() : 'accept'
      if (error === undefined && verdict === 'accept') accepted.add(record)
    }
  })

  while (!stop.aborted) {
    for (const { topic, partition, offset } of await consumer.poll(random.below(400))) {
      const record = `${partition}-${offset}`
      assert.ok(!accepted.has(record), `${record} was said to be accepted, and is delivered again`)
      delivered.add(record)
      if (!isExplicit) continue
      const verdict = random.pick(VERDICTS)
      unreported.set(record, [...(unreported.get(record) ?? []), verdict])
      consumer.acknowledge({ topic, partition, offset }, verdict)
    }
    const then = random.below(5)
    if (then === 0) await consumer.commitSync()
    if (then === 1) consumer.commitAsync()
    if (random.chance(0.05)) await application.cluster.sleep(random.below(2 * LOCK_MS))
  }
  await consumer.close()
  return accepted.size
}

for (const seed of testSeeds(6, { isFixed: true })) {
  scenario(`among failures every record is delivered and finished (seed ${seed})`, async (application) => {
    const { cluster, wire } = application
    const random = createPrng(`share-${seed}`)
    await fill(application)
    const isDisturbed = () => application.nowMs < 15_000 && random.chance(0.05)
    cluster.intercept = (request, handle) => {
      const isOfSession = request.apiKey === ApiKey.SHARE_FETCH || request.apiKey === ApiKey.SHARE_ACKNOWLEDGE
      if (!isOfSession || !isDisturbed()) return handle()
      return random.chance(0.3) ? 'close' : request.fail(random.pick(SESSION_ERRORS))
    }
    const loseSome = ({ errorCode }: { errorCode: number }) => {
      assert.notEqual(errorCode, ErrorCode.INVALID_REQUEST, 'the client has broken the protocol')
      return isDisturbed() ? 'hang up' : undefined
    }
    wire.rewrite(ShareFetchResponse, loseSome)
    wire.rewrite(ShareAcknowledgeResponse, loseSome)

    const delivered = new Set<string>()
    const stop = new AbortController()
    const members = Array.from({ length: 1 + random.below(3) }, () => work(application, random, delivered, stop.signal))
    await cluster.until(async () => {
      const partition = random.below(PARTITION_COUNT)
      if (isDisturbed()) await settled(application.moveLeader({ topic: 'a', partition }, 1 + random.below(2)))
      await cluster.sleep(200)
      return delivered.size === PARTITION_COUNT * PER_PARTITION && (await countUnfinished(application)) === 0
    }, 100_000)
    stop.abort()
    const acceptedCount = (await Promise.all(members)).reduce((sum, count) => sum + count)

    assert.ok(acceptedCount > PER_PARTITION, `${acceptedCount} records are confirmed`)
  })
}

const uuids = ['AAAAAAAAQACAAAAAAAAAAQ', 'BBBBBBBBQACAAAAAAAAAAQ', 'AAAAAAAAAAAAAAAAAAAAAA']
const edges = [-1, 0, 1, 7, 120, 121, 122, 123, 3, 9999]

/** Offsets reach the limits of a number; other fields are small. */
function changed(value: unknown, name: string, prng: Prng): unknown {
  if (Buffer.isBuffer(value)) {
    if (!prng.chance(0.1)) return value
    const bytes = Buffer.from(value)
    for (let i = 0; i < 3 && bytes.length > 0; i++) bytes[prng.below(bytes.length)] = prng.below(256)
    return bytes.subarray(0, prng.chance(0.5) ? bytes.length : prng.below(bytes.length + 1))
  }
  if (Array.isArray(value)) {
    const items = value.map((item) => changed(item, name, prng))
    if (prng.chance(0.05)) return [...items, ...items]
    return prng.chance(0.05) ? [] : items
  }
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, changed(field, key, prng)]))
  if (typeof value === 'number' && prng.chance(0.04))
    return /Offset$/.test(name) ? Number.MAX_SAFE_INTEGER - prng.below(3) : prng.pick(edges)
  if (typeof value === 'string' && name === 'topicId' && prng.chance(0.05)) return prng.pick(uuids)
  return value
}

for (const seed of testSeeds(8, { isFixed: true })) {
  scenario(`among wrong responses every call ends with a value or a KafkaError (seed ${seed})`, async (application) => {
    const random = createPrng(`share-hostile-${seed}`)
    await fill(application)
    const codecs: MessageCodec<unknown>[] = [ShareGroupHeartbeatResponse, ShareFetchResponse, ShareAcknowledgeResponse]
    for (const codec of codecs) application.wire.rewrite(codec, (response) => changed(response, '', random))

    const isExplicit = random.chance(0.5)
    const shareAcknowledgementMode = isExplicit ? 'explicit' : 'implicit'
    const consumer = joinShareGroup(application, { maxPollRecords: 10, shareAcknowledgementMode })
    const poll = async (): Promise<void> => {
      for (const record of await consumer.poll(300)) {
        if (isExplicit) consumer.acknowledge(record, random.pick(['accept', 'release', 'reject', 'renew']))
      }
    }
    const calls: (() => Promise<unknown>)[] = [
      poll,
      poll,
      () => consumer.commitSync({ timeoutMs: 2000 }),
      async () => consumer.commitAsync()
    ]

    for (let step = 0; step < 60; step++) {
      const calling = settled(random.pick(calls)())
      assert.ok((await application.measureMs(calling)) < 10_000, 'a call took long')
      const { error } = await calling
      assert.ok(error === undefined || error instanceof KafkaError, String(error))
    }
    await consumer.close({ timeoutMs: 5000 })
  })
}
