// Imitations of services that speak Kafka's protocol: a relay on loopback, in front of one of our brokers. They have
// the restrictions that the services document, and none of Odradek's extensions. No real service is involved.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import {
  type ApiInfo,
  ApiKey,
  apiKeys,
  type CreateTopicsRequest,
  type DescribeConfigsResponse,
  decodeRequestHeader,
  decodeResponseHeader,
  ErrorCode,
  encodeResponseFrame
} from '@odradek/protocol'
import { onFrames } from './front.ts'

type Setting = DescribeConfigsResponse['results'][number]['configs'][number]

export interface Service {
  /** The requests of `COMMON_VERSIONS` that the service lacks. */
  readonly missing?: readonly number[]
  /** It has Metadata 10, which the others lack. */
  readonly hasTopicIds?: boolean
  /** The topic settings that CreateTopics refuses. */
  readonly fixedSettings?: readonly string[]
  /** Returns the value that DescribeConfigs reports. */
  readonly describe?: (setting: Setting) => string | null
  /** It resets the connection at an unknown version of ApiVersions, instead of responding with an error. */
  readonly resetsHandshake?: boolean
  readonly refusesTransactions?: boolean
  /** It refuses a producer id, as for a user without the permission IdempotentWrite. */
  readonly refusesIdempotence?: boolean
}

const TOPIC_OVERRIDE = 1
const GROUP_RESOURCE = 32
const NANOSECONDS_MAX_MS = 9_223_372_036_854

export const SERVICES = {
  Redpanda: {
    describe({ name, value, configSource }) {
      if (name === 'delete.retention.ms' && configSource !== TOPIC_OVERRIDE) return '-1'
      return name.endsWith('.ms') && Number(value) > NANOSECONDS_MAX_MS ? String(NANOSECONDS_MAX_MS) : value
    }
  },
  'MSK Serverless': { missing: [ApiKey.DELETE_RECORDS], fixedSettings: ['segment.bytes'] },
  'Event Hubs Standard': {
    missing: [ApiKey.DELETE_RECORDS, ApiKey.INCREMENTAL_ALTER_CONFIGS, ApiKey.DESCRIBE_ACLS],
    resetsHandshake: true,
    refusesTransactions: true
  }
} satisfies Record<string, Service>

/** The highest versions, from the time of Kafka 2.8. */
const COMMON_VERSIONS: ReadonlyMap<number, number> = new Map([
  [ApiKey.PRODUCE, 7],
  [ApiKey.FETCH, 11],
  [ApiKey.LIST_OFFSETS, 5],
  [ApiKey.METADATA, 8],
  [ApiKey.OFFSET_COMMIT, 8],
  [ApiKey.OFFSET_FETCH, 7],
  [ApiKey.FIND_COORDINATOR, 3],
  [ApiKey.JOIN_GROUP, 6],
  [ApiKey.HEARTBEAT, 4],
  [ApiKey.LEAVE_GROUP, 4],
  [ApiKey.SYNC_GROUP, 4],
  [ApiKey.DESCRIBE_GROUPS, 5],
  [ApiKey.LIST_GROUPS, 4],
  [ApiKey.API_VERSIONS, 3],
  [ApiKey.CREATE_TOPICS, 6],
  [ApiKey.DELETE_TOPICS, 5],
  [ApiKey.DELETE_RECORDS, 2],
  [ApiKey.INIT_PRODUCER_ID, 3],
  [ApiKey.OFFSET_FOR_LEADER_EPOCH, 4],
  [ApiKey.ADD_PARTITIONS_TO_TXN, 3],
  [ApiKey.ADD_OFFSETS_TO_TXN, 1],
  [ApiKey.END_TXN, 3],
  [ApiKey.TXN_OFFSET_COMMIT, 3],
  [ApiKey.DESCRIBE_ACLS, 2],
  [ApiKey.DESCRIBE_CONFIGS, 4],
  [ApiKey.ALTER_CONFIGS, 1],
  [ApiKey.CREATE_PARTITIONS, 3],
  [ApiKey.DELETE_GROUPS, 2],
  [ApiKey.INCREMENTAL_ALTER_CONFIGS, 1]
])

function listVersions({ missing = [], hasTopicIds }: Service): Map<number, number> {
  const versions = new Map([...COMMON_VERSIONS].filter(([key]) => !missing.includes(key)))
  return hasTopicIds ? versions.set(ApiKey.METADATA, 10) : versions
}

type Header = ReturnType<typeof decodeRequestHeader>
type Fields = Record<string, unknown>

/** Returns the service's own response, or undefined for a request that the broker handles. */
function respond(service: Service, { apiKey }: Header, request: Fields): object | undefined {
  if (apiKey === ApiKey.API_VERSIONS) {
    const offered = [...listVersions(service)]
    return {
      apiKeys: offered.map(([key, max]) => ({ apiKey: key, minVersion: apiKeys.get(key)?.min, maxVersion: max }))
    }
  }
  if (apiKey === ApiKey.FIND_COORDINATOR && request.keyType === 1 && service.refusesTransactions)
    return { errorCode: ErrorCode.INVALID_REQUEST, nodeId: -1 }
  if (apiKey === ApiKey.INIT_PRODUCER_ID && service.refusesIdempotence)
    return { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }
  if (apiKey !== ApiKey.CREATE_TOPICS) return undefined

  const topics = request.topics as CreateTopicsRequest['topics']
  const fixed = topics.flatMap(({ configs }) => configs).find(({ name }) => service.fixedSettings?.includes(name))
  const error = { errorCode: ErrorCode.INVALID_CONFIG, errorMessage: `You cannot set ${fixed?.name}` }
  return fixed && { topics: topics.map(({ name }) => ({ name, ...error })) }
}

/** Returns the broker's response as the service would give it, or undefined if they are equal. */
function rewrite(service: Service, { apiKey }: Header, read: () => Fields, port: number): object | undefined {
  if (apiKey === ApiKey.FIND_COORDINATOR) return { ...read(), port }
  if (apiKey === ApiKey.METADATA) {
    const response = read()
    return { ...response, brokers: (response.brokers as object[]).map((broker) => ({ ...broker, port })) }
  }
  if (apiKey !== ApiKey.DESCRIBE_CONFIGS) return undefined

  const { describe = ({ value }) => value } = service
  const results = (read().results as DescribeConfigsResponse['results']).map((result) => {
    if (result.resourceType === GROUP_RESOURCE) return { ...result, errorCode: ErrorCode.INVALID_REQUEST, configs: [] }
    const known = result.configs.filter(({ name }) => !name.startsWith('odradek.'))
    return { ...result, configs: known.map((setting) => ({ ...setting, value: describe(setting) })) }
  })
  return { results }
}

function relay(service: Service, client: Socket, broker: Socket): void {
  /** The requests in their order. A response waits for those of all earlier requests. */
  const pending: { readonly header: Header; response?: Buffer }[] = []
  const findApi = ({ apiKey }: Header) => apiKeys.get(apiKey) as ApiInfo
  const encode = (header: Header, body: object) =>
    Buffer.concat(encodeResponseFrame(findApi(header).response, header, body))
  const flush = (): void => {
    for (; pending[0]?.response !== undefined; pending.shift()) client.write(pending[0].response)
  }

  onFrames(client, (frame) => {
    const header = decodeRequestHeader(frame.subarray(4))
    const versionMax = listVersions(service).get(header.apiKey) ?? -1
    const request = findApi(header).request.decodeAt(frame, 4 + header.bodyOffset, header.apiVersion).value as Fields
    const own = respond(service, header, request)
    if (header.apiVersion <= versionMax) {
      if (request.acks !== 0) pending.push({ header, response: own && encode(header, own) })
      if (own === undefined) broker.write(frame)
    } else if (header.apiKey === ApiKey.API_VERSIONS && !service.resetsHandshake) {
      const refusal = { ...own, errorCode: ErrorCode.UNSUPPORTED_VERSION }
      pending.push({ header, response: encode({ ...header, apiVersion: 0 }, refusal) })
    } else client.resetAndDestroy()
    flush()
  })

  onFrames(broker, (frame) => {
    const call = pending.find(({ response }) => response === undefined)
    if (call === undefined || client.localPort === undefined) return
    const { header } = call
    const read = (): Fields => {
      const { bodyOffset } = decodeResponseHeader(frame.subarray(4), header)
      return findApi(header).response.decodeAt(frame, 4 + bodyOffset, header.apiVersion).value as Fields
    }
    const changed = rewrite(service, header, read, client.localPort)
    call.response = changed === undefined ? frame : encode(header, changed)
    flush()
  })
}

/** `brokerAddress` is that of a single broker on loopback. */
export async function imitate(service: Service, brokerAddress: string) {
  const [host, port] = brokerAddress.split(':')
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, (client) => {
    const broker = connect({ host, port: Number(port), noDelay: true })
    for (const socket of [client, broker]) {
      sockets.add(socket)
      socket.on('error', () => {}).on('close', () => [client.destroy(), broker.destroy(), sockets.delete(socket)])
    }
    relay(service, client, broker)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  const close = (): void => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, close, [Symbol.dispose]: close }
}
