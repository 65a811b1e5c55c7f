// The clients that apply declarations at startup. They log in as the node, at its inter-broker listener.

import type { KafkaOptions } from '@odradek/client'
import type { HostPort } from '@odradek/config'
import type { ApplyClients } from '@odradek/operations/apply'
import { Kafka } from '@odradek/queue'
import type { RegistryOptions } from '@odradek/registry-server'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import type { NodeClient } from '../registry/node-client.ts'

export interface NodeClients extends ApplyClients {
  close(): Promise<void>
}

interface NodeClientsOptions {
  readonly client: NodeClient
  /** The address that the node advertises for that listener. */
  readonly advertised: HostPort | undefined
  readonly needsRegistry: boolean
  readonly matchConfluent?: boolean
}

export async function openNodeClients(options: NodeClientsOptions): Promise<NodeClients> {
  const { client, advertised, needsRegistry, matchConfluent } = options
  const world = withLocalRoute(
    createNodeWorld({ logLevel: 'OFF', onHalt: () => {}, ignoresFakeTimers: true, isService: true }),
    client,
    advertised
  )
  const { brokers, settings } = client
  const kafka = new Kafka({ 'client.id': 'odradek-apply', ...settings, brokers, world } as KafkaOptions)
  const opened = needsRegistry ? await openRegistry({ kafka, world, matchConfluent }) : undefined

  return {
    world,
    admin: kafka.admin(),
    openQueue: (name, { results, ...shape }) =>
      results ? kafka.queue(name, { ...shape, results }) : kafka.queue(name, shape),
    registry: opened?.registry,
    async close() {
      await Promise.all([opened?.close(), kafka.close({ timeoutMs: 0 })])
    }
  }
}

/**
 * Connects to this node through its local address, because a container often advertises an address that is only
 * reachable from outside.
 */
function withLocalRoute(world: World, client: NodeClient, advertised: HostPort | undefined): World {
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(client.brokers) ?? []
  const connect: World['network']['connect'] = (options) => {
    const isThisNode = options.host === advertised?.host && options.port === advertised.port
    return world.network.connect(isThisNode ? { ...options, host, port: Number(port) } : options)
  }
  return { ...world, network: Object.assign(Object.create(world.network), { connect }) }
}

/**
 * Opens an in-process registry on the same topic, because the node may have no credentials for the registry that it
 * serves.
 */
async function openRegistry(options: RegistryOptions) {
  const [{ Registry }, { SchemaRegistry }] = await Promise.all([
    import('@odradek/registry-server'),
    import('@odradek/schema-registry')
  ])
  const server = new Registry(options)

  const fetch = async (address: string | URL | Request, init?: RequestInit): Promise<Response> => {
    const request = new Request(address, init)
    const { pathname, search } = new URL(request.url)
    const { status, headers, body } = await server.handle({
      method: request.method,
      url: pathname + search,
      headers: Object.fromEntries(request.headers),
      body: await request.text()
    })
    return new Response(body || null, { status, headers })
  }
  return { registry: new SchemaRegistry({ url: 'http://localhost', fetch }), close: () => server.close() }
}
