// Every other call of each broker to the controller fails, so that each of them is refused once before it passes.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { Kafka } from '@odradek/client'
import { type ControllerApi, MetadataNode } from '@odradek/metadata'
import { sweepSeeds } from '@odradek/testkit'
import { TIMED_OUT } from '../../packages/node/metadata/src/controller/api-error.ts'
import { refuseControllerRequest } from '../../packages/node/metadata/src/controller/controller-api.ts'
import { Incident, ORDERS } from './incident.ts'
import { hostOf, PORT, SimCluster } from './sim-cluster.ts'

const CALLS: readonly ControllerApi[] = [
  'allocateProducerIds',
  'alterPartition',
  'assignReplicasToDirs',
  'brokerHeartbeat',
  'registerBroker'
]

function refuseEveryOther({ isApplied }: { isApplied: boolean }) {
  const { call } = MetadataNode.prototype
  const retrying = new Map(CALLS.map((api) => [api, new Set<MetadataNode>()]))
  const refused = new Set<ControllerApi>()
  const replaced = mock.method(
    MetadataNode.prototype,
    'call',
    async function (this: MetadataNode, ...args: Parameters<typeof call>) {
      const [api, request] = args
      const nodes = retrying.get(api)
      if (nodes === undefined || nodes.delete(this)) return await call.apply(this, args)
      nodes.add(this)
      refused.add(api)
      if (isApplied) await call.apply(this, args)
      return refuseControllerRequest(api, request, TIMED_OUT)
    }
  )
  return { refused, [Symbol.dispose]: () => replaced.mock.restore() }
}

for (const isApplied of [false, true])
  sweepSeeds(
    `brokers repeat each call that ${isApplied ? 'has lost its response' : 'the controller refuses'}`,
    { seeds: 2 },
    async (sim) => {
      using calls = refuseEveryOther({ isApplied })
      const cluster = await SimCluster.start(sim, { brokers: 3, settings: { 'log.dirs': '/data,/more' } })
      const steps = new Incident(cluster)
      const knowsDirectories = (id: number) =>
        [...steps.server(id).replicas.partitions()].every(({ topic, partition, log }) =>
          cluster.image.partition(topic, partition)?.directories.includes(log.directory.directoryId ?? '')
        )
      await steps.create([[1, 2, 3]])
      await steps.until(() => [1, 2, 3].every((id) => steps.replica(id) !== undefined && knowsDirectories(id)))

      const kafka = new Kafka({ brokers: `${hostOf(2)}:${PORT}`, world: sim.node('client').world })
      await sim.complete(kafka.producer().send(ORDERS, { value: 'needs a producer id' }))
      await sim.complete(kafka.close())

      await sim.complete(steps.server(1).shutdown())
      assert.notEqual(steps.state().leader, 1, 'a controlled shutdown hands its partitions over')
      await steps.kill(1)
      await steps.commit(['while broker 1 is away'])
      await steps.start(1)
      await steps.assertInSync([1, 2, 3], 2)
      assert.deepEqual([...calls.refused].sort(), CALLS)
    }
  )
