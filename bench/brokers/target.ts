// What takes the loads: one broker with a second listener for TLS, a node with several cores, or a cluster of three.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { type BrokerOptions, type BrokerProcess, freePort, startBroker } from '../../test/support/brokers.ts'
import { ProcessCluster } from '../../test/support/cluster.ts'

export interface Target extends AsyncDisposable {
  readonly bootstrapServers: string
  readonly nodes: readonly Pick<BrokerProcess, 'pid' | 'dataDir'>[]
  readonly tlsPort?: number
  /** A slow broker gets this share of each load, so that its rounds are about as long as the others'. */
  readonly loadShare?: number
}

/** `keyStore` is a PEM file with a key and its self-signed certificate. */
export async function startSingle(options: BrokerOptions, keyStore: string): Promise<Target> {
  const port = await freePort()
  const secured = {
    listeners: { SSL: { port, protocol: 'SSL' } },
    overrides: { ...options.overrides, 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': keyStore }
  }
  return { ...targetOf(await startBroker({ ...options, ...secured })), tlsPort: port }
}

function targetOf(node: BrokerProcess): Target {
  return {
    bootstrapServers: node.bootstrapServers,
    nodes: [node],
    [Symbol.asyncDispose]: () => node[Symbol.asyncDispose]()
  }
}

export async function startCores(options: BrokerOptions, count: number): Promise<Target> {
  await using starting = new AsyncDisposableStack()
  const overrides = { ...options.overrides, 'odradek.cores': String(count) }
  const node = starting.use(await startBroker({ ...options, overrides }))
  await using kafka = new Kafka({ brokers: node.bootstrapServers })
  await eventually(async () => assert.equal((await kafka.admin().describeCluster()).nodes.length, count), 60_000)
  starting.move()
  return targetOf(node)
}

export async function startCluster({ kind, overrides, ...options }: BrokerOptions): Promise<Target> {
  const cluster = await ProcessCluster.start([{ kind }, { kind }, { kind }], overrides, options)
  return {
    bootstrapServers: cluster.bootstrapServers,
    nodes: cluster.ids.map((id) => cluster.node(id)),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]()
  }
}
