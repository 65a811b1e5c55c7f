// Handles Raft requests from the other servers. The requests and their framing are those of Kafka's metadata quorum.
import { DecodeError, SerialQueue } from '@odradek/base'
import {
  ApiKey,
  ApiVersionsRequest,
  ApiVersionsResponse,
  apiKeys,
  BeginQuorumEpochRequest,
  BeginQuorumEpochResponse,
  decodeRequestHeader,
  EndQuorumEpochRequest,
  EndQuorumEpochResponse,
  encodeResponseFrame,
  FetchRequest,
  FetchResponse,
  FetchSnapshotRequest,
  FetchSnapshotResponse,
  type MessageCodec,
  VoteRequest,
  VoteResponse
} from '@odradek/protocol'
import { FrameReader } from '@odradek/transport/frame-reader'
import type { Listener, Socket, World } from '@odradek/world'
import type { TransactionLog } from './transaction-log.ts'

/** Quorum requests are small. Only responses contain records. */
const REQUEST_BYTES_MAX = 1024 * 1024

const codecs = new Map<number, readonly [unknown, unknown]>([
  [ApiKey.VOTE, [VoteRequest, VoteResponse]],
  [ApiKey.BEGIN_QUORUM_EPOCH, [BeginQuorumEpochRequest, BeginQuorumEpochResponse]],
  [ApiKey.END_QUORUM_EPOCH, [EndQuorumEpochRequest, EndQuorumEpochResponse]],
  [ApiKey.FETCH, [FetchRequest, FetchResponse]],
  [ApiKey.FETCH_SNAPSHOT, [FetchSnapshotRequest, FetchSnapshotResponse]]
])

export function listenForQuorum(
  world: World,
  address: { host: string; port: number },
  log: TransactionLog
): Promise<Listener> {
  return world.network.listen(address, (socket) => {
    const reader = new FrameReader(() => REQUEST_BYTES_MAX)
    const requests = new SerialQueue()
    socket.setHandlers({
      onData(chunk) {
        try {
          reader.push(chunk)
          // Handle a connection's requests serially, as Kafka does.
          for (let frame = reader.next(); frame !== undefined; frame = reader.next()) {
            const request = frame
            void requests.run(() => respond(socket, log, request).catch(() => socket.destroy()))
          }
        } catch {
          socket.destroy()
        }
      },
      onDrain: () => undefined,
      onEnd: () => undefined,
      onClose: () => undefined
    })
  })
}

async function respond(socket: Socket, log: TransactionLog, frame: Buffer): Promise<void> {
  const { apiKey, apiVersion, correlationId, bodyOffset } = decodeRequestHeader(frame)
  const header = { correlationId, apiVersion }
  if (apiKey === ApiVersionsRequest.apiKey) {
    const versions = [...apiKeys.values()].filter(({ key }) => codecs.has(key) || key === apiKey)
    const described = versions.map(({ key, min, max }) => ({ apiKey: key, minVersion: min, maxVersion: max }))
    socket.write(encodeResponseFrame(ApiVersionsResponse, header, { apiKeys: described }))
    return
  }
  const codec = codecs.get(apiKey)
  if (codec === undefined) throw new DecodeError(`request ${apiKey} is not a quorum request`)
  const [requestCodec, responseCodec] = codec as [MessageCodec<unknown>, MessageCodec<unknown>]
  const request = requestCodec.decodeAt(frame, bodyOffset, apiVersion).value
  socket.write(
    encodeResponseFrame(responseCodec, header, await log.handleQuorumRequest(apiKey, request, { apiVersion }))
  )
}
