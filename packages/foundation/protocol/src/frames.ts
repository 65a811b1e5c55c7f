// The frames of requests and responses: int32 size, header, body. Outgoing frames are lists of buffers for one vectored
// write, without copies of large records. An incoming frame is one buffer without its size, which the transport has
// removed.
import { DecodeError } from '@odradek/base'
import { ApiKey, apiFacts, apiKeys, requestHeaderVersion, responseHeaderVersion } from './api-keys.ts'
import type { Input, MessageCodec } from './codec.ts'
import { RequestHeader, ResponseHeader } from './generated/codecs.ts'
import type { ExternalBytes, Writer } from './writer.ts'

export interface DecodedRequestHeader {
  apiKey: number
  apiVersion: number
  correlationId: number
  clientId: string | null
  headerVersion: 1 | 2
  /** The start of the body in the frame. */
  bodyOffset: number
}

/** API key, version and correlation id, which are necessary to answer a request. */
const FIXED_BYTES = 8
/** A client id, and 64 tagged fields. */
const HEADER_LIMITS = { elementsMax: 1_024, textBytesMax: 32_767 }

/**
 * Throws DecodeError for an unknown key and for invalid bytes. The version is not checked: the header of an unsupported
 * ApiVersions request can still be read, and the request needs a response.
 */
export function decodeRequestHeader(frame: Buffer): DecodedRequestHeader {
  if (frame.length < FIXED_BYTES) throw new DecodeError(`a request of ${frame.length} bytes has no header`)
  const apiKey = frame.readInt16BE(0)
  const apiVersion = frame.readInt16BE(2)
  const api = apiKeys.get(apiKey)
  if (api === undefined) throw new DecodeError(`unknown API key ${apiKey}`)
  const headerVersion = requestHeaderVersion(api, apiVersion)
  const { value, end } = RequestHeader.decodeAt(frame, 0, headerVersion, HEADER_LIMITS)
  return {
    apiKey,
    apiVersion,
    correlationId: value.correlationId,
    clientId: value.clientId,
    headerVersion,
    bodyOffset: end
  }
}

export function decodeResponseHeader(
  frame: Buffer,
  request: { apiKey: number; apiVersion: number }
): { correlationId: number; headerVersion: 0 | 1; bodyOffset: number } {
  const api = apiFacts.get(request.apiKey)
  if (api === undefined) throw new DecodeError(`unknown API key ${request.apiKey}`)
  const headerVersion = responseHeaderVersion(api, request.apiVersion)
  const { value, end } = ResponseHeader.decodeAt(frame, 0, headerVersion)
  return { correlationId: value.correlationId, headerVersion, bodyOffset: end }
}

export function encodeRequestFrame<T>(
  codec: MessageCodec<T>,
  header: { apiVersion: number; correlationId: number; clientId: string | null },
  body: Input<T>
): Buffer[] {
  const requestApiKey = codec.apiKey ?? -1
  const { apiVersion: requestApiVersion, correlationId, clientId } = header
  const headerVersion = codec.isFlexible(requestApiVersion) ? 2 : 1
  return frame(codec, body, requestApiVersion, (writer) => {
    writer.int32(0)
    RequestHeader.encodeInto(writer, { requestApiKey, requestApiVersion, correlationId, clientId }, headerVersion)
  })
}

export function encodeResponseFrame<T, External extends ExternalBytes = never>(
  codec: MessageCodec<T>,
  header: { apiVersion: number; correlationId: number },
  body: Input<T, NoInfer<External>>
): (Buffer | NoInfer<External>)[] {
  const { apiVersion, correlationId } = header
  const hasTags = codec.isFlexible(apiVersion) && codec.apiKey !== ApiKey.API_VERSIONS
  return frame(codec, body as Input<T>, apiVersion, (writer) => {
    writer.int32(0)
    writer.int32(correlationId)
    if (hasTags) writer.unsignedVarint(0)
  })
}

/** The header begins with room for the size. */
function frame<T>(
  codec: MessageCodec<T>,
  body: Input<T>,
  version: number,
  writeHeader: (writer: Writer) => void
): Buffer[] {
  const buffers = codec.encodeChunks(body, version, writeHeader)
  let size = -4
  for (const buffer of buffers) size += buffer.length
  buffers[0].writeInt32BE(size, 0)
  return buffers
}
