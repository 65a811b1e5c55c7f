// A broker without logs. It is registered with the controller and answers the questions of tools about its replicas. All
// other requests go to the real node. It sends heartbeats only when it is told to, so that they disturb no measurement.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Uuid } from '@odradek/base'
import * as protocol from '@odradek/protocol'
import { interopClusterId } from '../../test/support/brokers.ts'
import { RawClient } from '../../test/support/raw-client.ts'
import type { Connection, Request, Response } from './connection.ts'

export const randomUuid = (): Uuid => `A${randomBytes(16).toString('base64url').slice(1)}` as Uuid

export const REPLICA_BYTES = 1e8
export const DISK = { totalBytes: 1e13, freeBytes: 9e12 }

/** The node would reject an ApiVersions request that names another broker. */
function withoutAddressee(frame: Buffer): Buffer {
  const header = protocol.decodeRequestHeader(frame)
  if (header.apiKey !== protocol.ApiKey.API_VERSIONS) return frame
  const { value } = protocol.ApiVersionsRequest.decodeAt(frame, header.bodyOffset, header.apiVersion)
  const request = { ...value, clusterId: null, nodeId: -1 }
  return Buffer.concat(protocol.encodeRequestFrame(protocol.ApiVersionsRequest, header, request)).subarray(4)
}

export class StandIn implements Disposable {
  readonly id: number
  readonly directory = randomUuid()
  /** The partitions of each topic that it was given when the topic was created. */
  readonly replicas = new Map<string, number[]>()
  epoch = -1
  readonly #nodePort: number
  readonly #server = createServer((socket) => void this.#serve(socket).catch(() => socket.destroy()))

  constructor({ id, nodePort }: { id: number; nodePort: number }) {
    this.id = id
    this.#nodePort = nodePort
  }

  async register(controller: Connection): Promise<void> {
    if (!this.#server.listening) await once(this.#server.listen(0, '127.0.0.1').unref(), 'listening')
    const software = { clientSoftwareName: 'stand-in', clientSoftwareVersion: '1' }
    const { supportedFeatures } = await controller.call('ApiVersions', 4, software)
    const { port } = this.#server.address() as AddressInfo
    const response = await controller.call('BrokerRegistration', 4, {
      brokerId: this.id,
      clusterId: interopClusterId,
      incarnationId: randomUuid(),
      rack: `zone-${this.id % 3}`,
      logDirs: [this.directory],
      previousBrokerEpoch: this.epoch,
      listeners: [{ name: 'PLAINTEXT', host: '127.0.0.1', port, securityProtocol: 0 }],
      features: supportedFeatures.map(({ name, minVersion, maxVersion }) => ({
        name,
        minSupportedVersion: minVersion,
        maxSupportedVersion: maxVersion
      }))
    })
    this.epoch = response.brokerEpoch
    await this.beat(controller)
  }

  beat(controller: Connection, fields: Request<'BrokerHeartbeat'> = {}): Promise<Response<'BrokerHeartbeat'>> {
    const caughtUp = { brokerId: this.id, brokerEpoch: this.epoch, currentMetadataOffset: 2 ** 40 }
    return controller.call('BrokerHeartbeat', 1, { ...caughtUp, ...fields })
  }

  async #serve(socket: Socket): Promise<void> {
    const client = new RawClient(socket, { answerTimeoutMs: 3_600_000 })
    const node = await RawClient.connect(this.#nodePort, { answerTimeoutMs: 300_000 })
    socket.on('close', () => node.close())
    for (let frame = await client.nextFrame(); frame !== undefined; frame = await client.nextFrame()) {
      const own = this.#respond(frame)
      if (own !== undefined) {
        client.send(...own)
        continue
      }
      node.sendFrame(withoutAddressee(frame))
      const response = await node.nextFrame()
      if (response === undefined) break
      client.sendFrame(response)
    }
    client.close()
    node.close()
  }

  #respond(frame: Buffer): Buffer[] | undefined {
    const header = protocol.decodeRequestHeader(frame)
    const read = <T>(codec: protocol.MessageCodec<T>) =>
      codec.decodeAt(frame, header.bodyOffset, header.apiVersion).value
    const write = <T>(codec: protocol.MessageCodec<T>, body: protocol.Input<T>) =>
      protocol.encodeResponseFrame(codec, header, body)

    switch (header.apiKey) {
      case protocol.ApiKey.LIST_GROUPS:
        return write(protocol.ListGroupsResponse, {})
      case protocol.ApiKey.LIST_TRANSACTIONS:
        return write(protocol.ListTransactionsResponse, {})
      case protocol.ApiKey.LIST_OFFSETS: {
        const topics = read(protocol.ListOffsetsRequest).topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, offset: 1 }))
        }))
        return write(protocol.ListOffsetsResponse, { topics })
      }
      case protocol.ApiKey.DESCRIBE_PRODUCERS: {
        const topics = read(protocol.DescribeProducersRequest).topics.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex }))
        }))
        return write(protocol.DescribeProducersResponse, { topics })
      }
      case protocol.ApiKey.DESCRIBE_CONFIGS: {
        const { resources } = read(protocol.DescribeConfigsRequest)
        if (!resources.some(({ resourceName }) => resourceName === String(this.id))) return undefined
        const results = resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName }))
        return write(protocol.DescribeConfigsResponse, { results })
      }
      case protocol.ApiKey.DESCRIBE_LOG_DIRS: {
        const names = read(protocol.DescribeLogDirsRequest).topics?.map(({ topic }) => topic) ?? this.replicas.keys()
        const topics = Array.from(names, (name) => ({
          name,
          partitions: this.replicas
            .get(name)
            ?.map((partitionIndex) => ({ partitionIndex, partitionSize: REPLICA_BYTES }))
        }))
        const space = { totalBytes: DISK.totalBytes, usableBytes: DISK.freeBytes }
        return write(protocol.DescribeLogDirsResponse, { results: [{ logDir: '/data', topics, ...space }] })
      }
      default:
        return undefined
    }
  }

  [Symbol.dispose](): void {
    this.#server.close()
  }
}
