// A follower's session at real logs, with random batch sizes and limits. The model counts how long each partition waits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { ApiKey, type FetchResponse, iterateBatches } from '@odradek/protocol'
import { testSeeds } from '@odradek/testkit'
import { MemoryBudget } from '@odradek/transport'
import { FetchSessionCache } from '../../src/fetch/fetch-session.ts'
import { fetchHandler } from '../../src/handlers/01-fetch.ts'
import type { Partition } from '../../src/replica/partition.ts'
import { appendTo, written } from '../support/partitions.ts'
import { callHandler, contextFor } from '../support/virtual-handlers.ts'
import { TOPIC_ID, VirtualNode } from '../support/virtual-node.ts'

const PARTITIONS = 6
const ROUNDS = 30
const SESSION_ID = 7
const AMPLE_BYTES = 10_000_000

test('no partition starves, and small records are in every response that has room', async () => {
  for (const seed of testSeeds(8)) {
    const random = createPrng(seed)
    const maxBytes = seed % 2 === 0 ? AMPLE_BYTES : random.pick([1, 150_000])
    const broker = Object.assign(await VirtualNode.open(), {
      fetchSessions: new FetchSessionCache(
        () => 9,
        () => SESSION_ID
      ),
      quotas: { isActive: false },
      responseMemory: new MemoryBudget(1e9),
      fetchBytesMax: () => AMPLE_BYTES
    })
    const model: { leader: Partition; isSmall: boolean; fetchOffset: number; waitedRounds: number }[] = []
    for (let partitionId = 0; partitionId < PARTITIONS; partitionId++) {
      const leader = await broker.addReplica({ partitionId, replicas: [1, 2] })
      model.push({ leader, isSmall: partitionId % 3 === 2, fetchOffset: 0, waitedRounds: 0 })
    }

    for (let sessionEpoch = 0; sessionEpoch < ROUNDS; sessionEpoch++) {
      for (const { leader, isSmall } of model) {
        const bytes = isSmall ? 10 : random.pick([0, 0, 0, 10, 70_000, 180_000, 300_000])
        if (bytes > 0) await written(leader, appendTo(leader, 'x'.repeat(bytes)))
      }
      const partitions = model.map(({ fetchOffset }, partition) => ({
        partition,
        fetchOffset,
        partitionMaxBytes: 200_000
      }))
      const replicaState = { replicaId: 2, replicaEpoch: 200 }
      const request = {
        replicaState,
        sessionId: SESSION_ID,
        sessionEpoch,
        maxBytes,
        topics: [{ topicId: TOPIC_ID, partitions }]
      }
      const { responses } = await callHandler<FetchResponse>(
        fetchHandler,
        broker,
        request,
        contextFor(ApiKey.FETCH, 17)
      )

      for (const state of model) state.waitedRounds += Number(state.fetchOffset < state.leader.log.logEndOffset)
      for (const { partitionIndex, records } of responses.flatMap((topic) => topic.partitions)) {
        for (const { baseOffset, nextOffset } of iterateBatches(records ?? Buffer.alloc(0))) {
          assert.equal(baseOffset, model[partitionIndex].fetchOffset)
          Object.assign(model[partitionIndex], { fetchOffset: nextOffset, waitedRounds: 0 })
        }
      }
      for (const { leader, isSmall, waitedRounds } of model) {
        const roundsMax = isSmall && maxBytes === AMPLE_BYTES ? 0 : PARTITIONS
        assert.ok(
          waitedRounds <= roundsMax,
          `seed ${seed}: ${leader.log.name} has waited for ${waitedRounds} responses`
        )
      }
    }
  }
})
