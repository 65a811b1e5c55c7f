// Steps for a quorum of controllers of Apache Kafka and of Odradek.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Admin, Kafka, type QuorumInfo } from '@odradek/client'
import { eventually } from '../../client/eventually.ts'
import type { BrokerKind } from '../../support/brokers.ts'
import { Controllers } from '../../support/controllers.ts'
import { toolchain } from '../../support/toolchains.ts'

export const ELECTION_MS = 90_000
/** With the default of 2 seconds, a pause of the machine ends the term of a leader. */
const overrides = { 'controller.quorum.fetch.timeout.ms': '5000' }
/** The test writes this setting, because that needs no broker. */
const SETTING = 'interval.ms'
const SUBSCRIPTION = { type: 'CLIENT_METRICS', name: 'of-the-test' } as const

/** Waits until a leader answers and every live voter has its whole log. */
export function settled(admin: Admin, isSettled: (quorum: QuorumInfo) => boolean = () => true): Promise<QuorumInfo> {
  return eventually(async () => {
    const info = await admin.describeMetadataQuorum({ timeoutMs: 5000 })
    assert.ok(isSettled(info), JSON.stringify(info))
    return info
  }, ELECTION_MS)
}

export async function write(admin: Admin, value: number): Promise<void> {
  const change = { ...SUBSCRIPTION, ops: [{ name: SETTING, value: String(value) }] }
  await eventually(() => admin.incrementalAlterConfigs([change], { timeoutMs: 5000 }), ELECTION_MS)
}

export async function read(admin: Admin): Promise<string | null | undefined> {
  const [described] = (await admin.describeConfigs([SUBSCRIPTION])).values()
  return described.entries.get(SETTING)?.value
}

/**
 * Only a voter with all committed records can be elected. The third voter misses one, and it starts after the leader
 * has ended: it could get the record from a leader that is still stopping, and win.
 */
async function makeLeader(quorum: Controllers, admin: Admin, id: number, value: number): Promise<void> {
  const { leaderId } = await settled(admin)
  if (leaderId === id) return write(admin, value)
  const [third] = quorum.ids.filter((other) => other !== id && other !== leaderId)
  await quorum.stop(third)
  await write(admin, value)
  await quorum.stop(leaderId)
  quorum.start(third)
  await settled(admin, (info) => info.leaderId === id)
  quorum.start(leaderId)
}

/** Each voter becomes the leader in turn, and has all committed records. `release` sets metadata.version. */
export function testFailOver(release: string, findJars: () => string, kinds: BrokerKind[]): void {
  test(`a quorum of ${kinds.join(', ')} with Kafka ${release} elects, replicates and fails over`, async (t) => {
    const classPath = toolchain(t, 'Java with Apache Kafka', findJars)
    if (classPath === undefined) return
    await using quorum = await Controllers.start(kinds, {
      classPath,
      overrides,
      format: ['--release-version', release]
    })
    await using kafka = new Kafka({ bootstrapControllers: quorum.bootstrapControllers })
    const admin = kafka.admin({ defaultApiTimeoutMs: ELECTION_MS })
    try {
      for (const id of quorum.ids) {
        await makeLeader(quorum, admin, id, id * 1_000_000)
        const info = await settled(admin, ({ voters, highWatermark }) =>
          voters.every(({ logEndOffset }) => logEndOffset >= highWatermark)
        )
        assert.deepEqual([info.leaderId, info.voters.map(({ replicaId }) => replicaId).sort()], [id, quorum.ids])
        assert.equal(await read(admin), String(id * 1_000_000))
      }
    } catch (error) {
      throw new Error(`${(error as Error).message}\n${quorum.output()}`, { cause: error })
    }
  })
}
