// A topic policy for simulated brokers, which cannot load Apache Kafka's policy classes. test/support/java/TopicPolicy.java
// has the same rules. A request that violates them gets an unknown setting on its way to the broker. The broker therefore
// reports a missing permission or an existing topic first, as Apache Kafka does, and its refusal of that setting becomes
// POLICY_VIOLATION on the way back.
import {
  ApiKey,
  ConfigResourceType,
  CreateTopicsRequest,
  CreateTopicsResponse,
  decodeRequestHeader,
  ErrorCode,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse
} from '@odradek/protocol'
import type { Socket, World } from '@odradek/world'

export const RETENTION_MS_MAX = 14 * 86_400_000
export const PARTITIONS_MAX = 32

const MARKER = 'Policy: '
/** The correlation id, and an empty list of tagged fields. */
const RESPONSE_HEADER_BYTES = 5

type Setting = { readonly name: string; readonly value: string | null }
type Result = { readonly errorCode: number; readonly errorMessage: string | null }

function findViolations(configs: readonly Setting[], partitionCount = 1): Setting[] {
  const retentionMs = Number(configs.find(({ name }) => name === 'retention.ms')?.value ?? 0)
  const violations = [
    (retentionMs < 0 || retentionMs > RETENTION_MS_MAX) && `retention.ms must be from 0 to ${RETENTION_MS_MAX}`,
    partitionCount > PARTITIONS_MAX && `a topic has at most ${PARTITIONS_MAX} partitions`
  ]
  return violations.flatMap((text) => (text ? [{ name: MARKER + text, value: '' }] : [])).slice(0, 1)
}

function markViolations(apiKey: number, body: Buffer, version: number): Buffer {
  if (apiKey === ApiKey.CREATE_TOPICS) {
    const request = CreateTopicsRequest.decode(body, version)
    const topics = request.topics.map((topic) => ({
      ...topic,
      configs: [...topic.configs, ...findViolations(topic.configs, topic.numPartitions)]
    }))
    return CreateTopicsRequest.encode({ ...request, topics }, version)
  }

  const request = IncrementalAlterConfigsRequest.decode(body, version)
  const resources = request.resources.map(({ configs, ...resource }) => ({
    ...resource,
    configs: [...configs, ...(resource.resourceType === ConfigResourceType.TOPIC ? findViolations(configs) : [])]
  }))
  return IncrementalAlterConfigsRequest.encode({ ...request, resources }, version)
}

function toViolation<T extends Result>(result: T): T {
  const [, text] = result.errorMessage?.split(MARKER) ?? []
  return text === undefined ? result : { ...result, errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: MARKER + text }
}

function reportViolations(apiKey: number, body: Buffer, version: number): Buffer {
  if (apiKey === ApiKey.CREATE_TOPICS) {
    const response = CreateTopicsResponse.decode(body, version)
    return CreateTopicsResponse.encode({ ...response, topics: response.topics.map(toViolation) }, version)
  }
  const response = IncrementalAlterConfigsResponse.decode(body, version)
  const responses = response.responses.map(toViolation)
  return IncrementalAlterConfigsResponse.encode({ ...response, responses }, version)
}

/** Returns a function that takes the chunks of a stream, and returns the frames that they complete, rewritten. */
function rewriteFrames(rewrite: (frame: Buffer) => Buffer): (chunks: readonly Buffer[]) => Buffer[] {
  let rest = Buffer.alloc(0)
  return (chunks) => {
    const frames: Buffer[] = []
    rest = Buffer.concat([rest, ...chunks])
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const end = 4 + rest.readInt32BE(0)
      const frame = Buffer.concat([Buffer.alloc(4), rewrite(rest.subarray(4, end))])
      frame.writeInt32BE(frame.length - 4)
      frames.push(frame)
      rest = rest.subarray(end)
    }
    return frames
  }
}

function enforcePolicy(socket: Socket): Socket {
  const pending = new Map<number, { apiKey: number; apiVersion: number }>()
  const rewriteRequests = rewriteFrames((frame) => {
    const { apiKey, apiVersion, correlationId, bodyOffset } = decodeRequestHeader(frame)
    if (apiKey !== ApiKey.CREATE_TOPICS && apiKey !== ApiKey.INCREMENTAL_ALTER_CONFIGS) return frame
    pending.set(correlationId, { apiKey, apiVersion })
    const body = markViolations(apiKey, frame.subarray(bodyOffset), apiVersion)
    return Buffer.concat([frame.subarray(0, bodyOffset), body])
  })
  const rewriteResponses = rewriteFrames((frame) => {
    const request = pending.get(frame.readInt32BE(0))
    if (request === undefined) return frame
    const body = reportViolations(request.apiKey, frame.subarray(RESPONSE_HEADER_BYTES), request.apiVersion)
    return Buffer.concat([frame.subarray(0, RESPONSE_HEADER_BYTES), body])
  })

  const [write, setHandlers] = [socket.write.bind(socket), socket.setHandlers.bind(socket)]
  socket.write = (chunks) => write(rewriteRequests(chunks.filter((chunk) => Buffer.isBuffer(chunk))))
  socket.setHandlers = (handlers) =>
    setHandlers({
      onData(chunk) {
        const frames = rewriteResponses([chunk])
        if (frames.length > 0) handlers.onData(Buffer.concat(frames))
      },
      onDrain: () => handlers.onDrain(),
      onClose: (error) => handlers.onClose(error),
      onEnd: () => handlers.onEnd()
    })
  return socket
}

/** The policy applies to the clients of the returned world. */
export function withPolicy(world: World): World {
  const network: World['network'] = Object.create(world.network)
  network.connect = (options) => world.network.connect(options).then(enforcePolicy)
  return { ...world, network }
}
