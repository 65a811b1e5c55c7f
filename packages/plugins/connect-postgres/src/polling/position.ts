// The offsets of the JDBC sources: `incrementing`, and a time as `timestamp` in milliseconds with `timestamp_nanos`
// within its second.

import { ConfigError, type ConnectObject, integer } from '@odradek/connect'
import { floorDivide } from '@odradek/connectors/shared'

/** All rows up to this time and id have been read. */
export interface Position {
  readonly timeUs?: bigint | undefined
  readonly id?: bigint | undefined
}

const FIELDS = ['incrementing', 'timestamp', 'timestamp_nanos']

export function formatPosition({ timeUs, id }: Position): ConnectObject {
  return {
    ...(timeUs !== undefined && {
      timestamp_nanos: Number(timeUs - floorDivide(timeUs, 1_000_000n) * 1_000_000n) * 1000
    }),
    ...(id !== undefined && { incrementing: integer(id) }),
    ...(timeUs !== undefined && { timestamp: integer(floorDivide(timeUs, 1000n)) })
  }
}

export function parsePosition(offset: ConnectObject): Position {
  const invalid = (): Error =>
    new ConfigError(`An offset of this source has only the whole numbers ${FIELDS.join(', ')}`)
  if (Object.keys(offset).some((name) => !FIELDS.includes(name))) throw invalid()
  const [id, ms, nanos] = FIELDS.map((name) => {
    const value = offset[name] ?? undefined
    if (value === undefined || typeof value === 'bigint') return value
    if (typeof value !== 'number' || !Number.isSafeInteger(value)) throw invalid()
    return BigInt(value)
  })
  if (nanos !== undefined && (nanos < 0n || nanos > 999_999_999n)) throw invalid()
  if (ms === undefined) return { id }
  return { id, timeUs: nanos === undefined ? ms * 1000n : floorDivide(ms, 1000n) * 1_000_000n + nanos / 1000n }
}
