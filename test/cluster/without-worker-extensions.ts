// Makes a simulated broker skip some tagged fields of Odradek in a client's requests, as Apache Kafka does.
import { ApiKey, ExtensionTag } from '@odradek/protocol'
import type { World } from '@odradek/world'

const SHARE_APIS: readonly number[] = [ApiKey.SHARE_GROUP_HEARTBEAT, ApiKey.SHARE_FETCH, ApiKey.SHARE_ACKNOWLEDGE]

export function withoutWorkerExtensions(world: World): World {
  return withoutTags(world, SHARE_APIS, [ExtensionTag.SHARE_WORKER, ExtensionTag.SHARE_UNSEEN])
}

/** The leaders on these hosts, by default all, store delayed records unchecked, as release 0.11 does too. */
export function withoutDelayConditions(world: World, hosts?: readonly string[]): World {
  return withoutTags(world, [ApiKey.PRODUCE], [ExtensionTag.DELAY_CONDITION], hosts)
}

/** The brokers on these hosts do not report what they support. */
export function withoutSupportReports(world: World, hosts: readonly string[]): World {
  return withoutTags(world, [ApiKey.DESCRIBE_CONFIGS], [ExtensionTag.JOB_IDS], hosts)
}

function withoutTags(world: World, apis: readonly number[], tags: readonly number[], hosts?: readonly string[]): World {
  const encoded = tags.map((tag) => Buffer.from([(tag & 127) | 128, ((tag >> 7) & 127) | 128, tag >> 14]))
  const network: World['network'] = Object.create(world.network)
  network.connect = async (options) => {
    const socket = await world.network.connect(options)
    if (hosts?.includes(options.host) === false) return socket

    const write = socket.write.bind(socket)
    socket.write = (chunks) =>
      write([renumberTags(Buffer.concat(chunks.filter((chunk) => Buffer.isBuffer(chunk))), apis, encoded)])
    return socket
  }
  return { ...world, network }
}

function renumberTags(frames: Buffer, apis: readonly number[], tags: readonly Buffer[]): Buffer {
  for (let at = 0; at < frames.length; at += 4 + frames.readInt32BE(at)) {
    if (!apis.includes(frames.readInt16BE(at + 4))) continue

    const frame = frames.subarray(at, at + 4 + frames.readInt32BE(at))
    for (const tag of tags) {
      for (let found = frame.indexOf(tag); found >= 0; found = frame.indexOf(tag, found)) frame[found + 2]++
    }
  }
  return frames
}
