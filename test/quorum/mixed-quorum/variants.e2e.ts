// Controllers of Odradek vote with those of the previous release of Apache Kafka, and join a dynamic quorum.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '../../client/eventually.ts'
import { Controllers } from '../../support/controllers.ts'
import { kafka43ClassPath, kafkaClassPath, toolchain } from '../../support/toolchains.ts'
import { ELECTION_MS, read, settled, testFailOver, write } from './steps.ts'

// Clusters of both releases are taken over node by node, so this one votes too, with its own metadata.version.
testFailOver('4.3', kafka43ClassPath, ['apache', 'odradek', 'odradek'])

test('a quorum started by Apache Kafka accepts controllers of Odradek, continues without the first one, and takes it back', async (t) => {
  if (toolchain(t, 'Java with Apache Kafka', kafkaClassPath) === undefined) return
  await using quorum = await Controllers.start(['apache', 'odradek', 'odradek'], { isDynamic: true })
  await using kafka = new Kafka({ bootstrapControllers: quorum.bootstrapControllers })
  const admin = kafka.admin({ defaultApiTimeoutMs: ELECTION_MS })
  const voters = (ids: readonly number[]) =>
    settled(
      admin,
      (info) =>
        info.voters
          .map(({ replicaId }) => replicaId)
          .sort()
          .join() === ids.join()
    )
  try {
    assert.equal((await voters([1, 2, 3])).leaderId, 1)
    await write(admin, 1_000_000)
    const [id, directoryId, endpoints] = quorum.voter(1)
    await admin.removeRaftVoter(id, directoryId)
    assert.notEqual((await voters([2, 3])).leaderId, 1)
    assert.equal(await read(admin), '1000000')
    await eventually(() => admin.addRaftVoter(id, directoryId, endpoints), ELECTION_MS)
    await voters([1, 2, 3])
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${quorum.output()}`, { cause: error })
  }
})
