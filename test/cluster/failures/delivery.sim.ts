import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { CreateTopicsRequest, ErrorCode, encodeBatch, ProduceRequest, ProduceResponse } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { SimBroker } from '@odradek/testkit/broker'
import { SimClient } from '@odradek/testkit/client'
import { partial } from '@odradek/testkit/partial'
import { values } from '../../../packages/node/storage/test/support.ts'

for (const fault of ['read', 'append', 'write', 'write and the next load'] as const)
  sweepSeeds(`a delayed record is delivered once after a failure of its ${fault}`, { seeds: 1 }, async (sim) => {
    const { server = assert.fail(), node, host, port } = await SimBroker.start(sim)
    const configs = [{ name: 'odradek.deliver.at.enable', value: 'true' }]
    const topics = [{ name: 't', numPartitions: 1, replicationFactor: 1, configs }]
    await sim.complete(server.callController('createTopics', CreateTopicsRequest.create({ topics })))
    await sim.complete(server.whenMetadataApplied())
    const timestamp = node.world.clock.now()
    const headers = [{ key: 'deliverAt', value: String(timestamp + 3_000) }]
    const topicData = [
      { name: 't', partitionData: [{ records: encodeBatch({ records: [{ value: 'late', headers }], timestamp }) }] }
    ]
    const client = await sim.complete(SimClient.connect(sim.node('client').world, host, port))
    await sim.complete(client.request(ProduceRequest, ProduceResponse, 9, { acks: -1, timeoutMs: 1_000, topicData }))
    const { log } = server.replicas.get('t', 0) ?? assert.fail()
    const refusal = (nextOffset: unknown) =>
      partial({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR, buffers: [], nextOffset })
    if (fault === 'read' || fault === 'append') mock.method(log, fault, refusal, { times: 1 })
    else {
      node.storage.failNext({ operation: 'write', path: /t-0.*log$/, code: 'ENOSPC' })
      await sim.run({ until: () => !log.directory.isWritable })
      if (fault !== 'write') mock.method(log, 'read', refusal, { times: 1 })
    }
    await sim.advance(20_000)
    assert.deepEqual(await sim.complete(values(log)), ['late'])
  })
