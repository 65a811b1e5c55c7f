// Explains a request of a version that the broker does not serve. The client only sees its connection close, so this
// text in the broker's log is the only diagnosis. The connection escapes it, and limits its rate.
import { shorten } from '@odradek/base'
import type { ServerConnection } from '@odradek/transport'
import type { Handler } from './handler.ts'

/** The position of the client id, after the API key, the version and the correlation id. */
const CLIENT_ID_POSITION = 8
/** Leaves room for the remedy in a log line. */
const NAME_LENGTH_MAX = 64

export function describeUnsupportedVersion<B>(
  { api, maxVersion }: Handler<B>,
  frame: Buffer,
  { socket, software }: ServerConnection
): string {
  const version = frame.readInt16BE(2)
  const library = software === undefined ? '' : ` (${shorten(`${software.name} ${software.version}`, NAME_LENGTH_MAX)})`
  const client = `client ${JSON.stringify(shorten(readClientId(frame), NAME_LENGTH_MAX))}${library} at ${socket.remoteAddress}`
  const remedy =
    version < api.min
      ? 'Upgrade the client, or set its Kafka version option to 2.1 or later'
      : 'Let the client negotiate versions, lower its Kafka version option, or upgrade the broker'
  return `${api.name} version ${version} is not supported, only ${api.min} to ${maxVersion}. ${remedy}: ${client}`
}

/** The rest of the header depends on the version, and the frame may end anywhere. */
function readClientId(frame: Buffer): string {
  const start = CLIENT_ID_POSITION + 2
  return frame.length < start ? '' : frame.toString('utf8', start, start + frame.readInt16BE(CLIENT_ID_POSITION))
}
