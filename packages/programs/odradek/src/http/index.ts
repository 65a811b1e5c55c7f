// `odradek/http`: the client of the HTTP service. This folder uses only fetch and Web Crypto, and imports only the
// readers of times, so that it runs in browsers and edge functions.
export {
  type FollowOptions,
  KafkaHttp,
  type KafkaHttpOptions,
  type Page,
  type ReadOptions,
  type SendOptions
} from './client.ts'
export { KafkaHttpError, type NotStored } from './error.ts'
export {
  type Bytes,
  type FollowEvent,
  type GapEvent,
  type Header,
  type NewRecord,
  type PositionEvent,
  type RecordEvent,
  type Stored,
  toBytes
} from './records.ts'
export { type Grant, generateTokenKeys, signToken, type TokenOptions } from './tokens.ts'
export type { Timers } from './waiting.ts'
