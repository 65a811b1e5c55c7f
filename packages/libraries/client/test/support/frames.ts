// Requests as a test sees them on a connection, and the replies that it can give.
import assert from 'node:assert/strict'
import { apiKeys, decodeRequestHeader, encodeResponseFrame, type Input, type MessageCodec } from '@odradek/protocol'

/** Sends these bytes and closes the connection. */
export class CutOff {
  readonly bytes: Buffer

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }
}

/** A body, raw bytes, silence, or the end of the connection. */
export type Reply<T = object> = Input<T> | Buffer | CutOff | 'silence' | 'hang up'

export class WireRequest {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  /** The host of the broker. */
  readonly host: string
  readonly #frame: Buffer
  readonly #bodyOffset: number

  constructor(frame: Buffer, host: string) {
    const header = decodeRequestHeader(frame)
    this.apiKey = header.apiKey
    this.apiVersion = header.apiVersion
    this.correlationId = header.correlationId
    this.host = host
    this.#frame = frame
    this.#bodyOffset = header.bodyOffset
  }

  get responseCodec(): MessageCodec<unknown> {
    return apiKeys.get(this.apiKey)?.response ?? assert.fail(`no API ${this.apiKey}`)
  }

  read<T>(codec: MessageCodec<T>): T {
    assert.equal(codec.apiKey, this.apiKey, `the request is no ${codec.name}`)
    return codec.decodeAt(this.#frame, this.#bodyOffset, this.apiVersion).value
  }

  /** Returns the frame of a response to this request. */
  encodeResponse(body: unknown): Buffer {
    return Buffer.concat(encodeResponseFrame(this.responseCodec, this, body))
  }
}

/** Returns a function that takes the bytes of a connection. It passes on a copy of each frame, without its size. */
export function splitFrames(onFrame: (frame: Buffer) => void): (chunk: Buffer) => void {
  let bytes = Buffer.alloc(0)

  return (chunk) => {
    bytes = Buffer.concat([bytes, chunk])
    while (bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE(0)) {
      const frame = bytes.subarray(4, 4 + bytes.readInt32BE(0))
      bytes = bytes.subarray(4 + frame.length)
      onFrame(frame)
    }
  }
}
