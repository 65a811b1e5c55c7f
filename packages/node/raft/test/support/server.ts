// The controller listener of a simulated quorum member: real frames, without the broker behind them.
import {
  AddRaftVoterRequest,
  AddRaftVoterResponse,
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
  RemoveRaftVoterRequest,
  RemoveRaftVoterResponse,
  UpdateRaftVoterRequest,
  UpdateRaftVoterResponse,
  VoteRequest,
  VoteResponse
} from '@odradek/protocol'
import { FrameReader } from '@odradek/transport'
import type { Socket, World } from '@odradek/world'
import type { RaftNode } from '../../src/index.ts'

export const PORT = 9093

const codecs = new Map<number, readonly [unknown, unknown]>([
  [ApiKey.VOTE, [VoteRequest, VoteResponse]],
  [ApiKey.BEGIN_QUORUM_EPOCH, [BeginQuorumEpochRequest, BeginQuorumEpochResponse]],
  [ApiKey.END_QUORUM_EPOCH, [EndQuorumEpochRequest, EndQuorumEpochResponse]],
  [ApiKey.FETCH, [FetchRequest, FetchResponse]],
  [ApiKey.FETCH_SNAPSHOT, [FetchSnapshotRequest, FetchSnapshotResponse]],
  [ApiKey.ADD_RAFT_VOTER, [AddRaftVoterRequest, AddRaftVoterResponse]],
  [ApiKey.REMOVE_RAFT_VOTER, [RemoveRaftVoterRequest, RemoveRaftVoterResponse]],
  [ApiKey.UPDATE_RAFT_VOTER, [UpdateRaftVoterRequest, UpdateRaftVoterResponse]]
])

/** Duplicates and delays of messages, as old connections cause them; 0 ms means no fault. */
export interface MessageFaults {
  /** The delay after which the request arrives a second time. */
  repeatAfterMs(): number
  /** The delay of the response. */
  answerAfterMs(): number
}

export async function serveQuorum(world: World, raft: Pick<RaftNode, 'handle'>, faults: MessageFaults): Promise<void> {
  await world.network.listen({ host: '', port: PORT }, (socket) => {
    const reader = new FrameReader(() => 16 * 1024 * 1024)
    let response = Promise.resolve()
    socket.setHandlers({
      onData: (chunk) => {
        reader.push(chunk)
        // one after the other, as Apache Kafka handles the requests of a connection
        for (let frame = reader.next(); frame !== undefined; frame = reader.next()) {
          const request = frame
          response = response.then(() => respond(world, socket, raft, request, faults))
        }
      },
      onDrain: () => undefined,
      onEnd: () => socket.end(),
      onClose: () => undefined
    })
  })
}

async function respond(
  world: World,
  socket: Socket,
  raft: Pick<RaftNode, 'handle'>,
  frame: Buffer,
  faults: MessageFaults
): Promise<void> {
  const { apiKey, apiVersion, correlationId, bodyOffset } = decodeRequestHeader(frame)
  const header = { correlationId, apiVersion }
  if (apiKey === ApiVersionsRequest.apiKey) {
    const versions = [...apiKeys.values()].map(({ key, min, max }) => ({
      apiKey: key,
      minVersion: min,
      maxVersion: max
    }))
    const supportedFeatures = [{ name: 'kraft.version', minVersion: 0, maxVersion: 1 }]
    socket.write(encodeResponseFrame(ApiVersionsResponse, header, { apiKeys: versions, supportedFeatures }))
    return
  }
  const codec = codecs.get(apiKey)
  if (codec === undefined) throw new Error(`request ${apiKey} is not of the quorum`)
  const [requestCodec, responseCodec] = codec as [MessageCodec<unknown>, MessageCodec<unknown>]
  const request = requestCodec.decodeAt(frame, bodyOffset, apiVersion).value
  const [againMs, lateMs] = [faults.repeatAfterMs(), faults.answerAfterMs()]
  if (againMs > 0) world.timers.schedule(againMs, () => void raft.handle(apiKey, request, { apiVersion }))
  const response = encodeResponseFrame(responseCodec, header, await raft.handle(apiKey, request, { apiVersion }))
  if (lateMs > 0) await new Promise<void>((resolve) => world.timers.schedule(lateMs, resolve))
  socket.write(response)
}
