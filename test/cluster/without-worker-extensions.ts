// Makes a simulated broker treat a client's workers as Apache Kafka does, which skips the tagged fields of Odradek.
import { ApiKey, ExtensionTag } from '@odradek/protocol'
import type { World } from '@odradek/world'

const SHARE_APIS: readonly number[] = [ApiKey.SHARE_GROUP_HEARTBEAT, ApiKey.SHARE_FETCH, ApiKey.SHARE_ACKNOWLEDGE]
const TAGS = [ExtensionTag.SHARE_WORKER, ExtensionTag.SHARE_UNSEEN].map((tag) =>
  Buffer.from([(tag & 127) | 128, ((tag >> 7) & 127) | 128, tag >> 14])
)

export function withoutWorkerExtensions(world: World): World {
  const network: World['network'] = Object.create(world.network)
  network.connect = async (options) => {
    const socket = await world.network.connect(options)
    const write = socket.write.bind(socket)
    socket.write = (chunks) => write([renumberTags(Buffer.concat(chunks.filter((chunk) => Buffer.isBuffer(chunk))))])
    return socket
  }
  return { ...world, network }
}

function renumberTags(frames: Buffer): Buffer {
  for (let at = 0; at < frames.length; at += 4 + frames.readInt32BE(at)) {
    if (!SHARE_APIS.includes(frames.readInt16BE(at + 4))) continue

    const frame = frames.subarray(at, at + 4 + frames.readInt32BE(at))
    for (const tag of TAGS) {
      for (let found = frame.indexOf(tag); found >= 0; found = frame.indexOf(tag, found)) frame[found + 2]++
    }
  }
  return frames
}
