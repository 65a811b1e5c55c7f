// The bytes that Avro and Protobuf have in common.

export function varint(value: bigint): Buffer {
  const bytes: number[] = []
  let rest = BigInt.asUintN(64, value)
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128)
  return Buffer.from([...bytes, Number(rest)])
}

export const zigzag = (value: bigint): Buffer => varint((value << 1n) ^ (value >> 63n))

export function float(text: string, bytes: 4 | 8): Buffer {
  const Floats = bytes === 4 ? Float32Array : Float64Array
  return Buffer.from(Floats.of(Number(text)).buffer)
}

export const numbers = (...texts: string[]): string[] => texts.map((text) => `number ${text}`)

export const INTS = numbers('0', '1', '1067', '20240102', '16777217', '-2147483648')
export const LONGS = numbers('0', '1067', '1709200800123', '9007199254740993', '-9223372036854775808')
export const FLOATS = numbers('1.5', '0.10000000149011612', 'NaN', '-Infinity')
export const DOUBLES = numbers('0.1', '3', '12345678.9', '1e+300', 'NaN', 'Infinity')
export const TEXTS = ['', 'paid', '01067', '12E3', 'true', '\\x41', '2024-01-02', 'Žluť 🧵'].map(
  (text) => `text ${text}`
)
export const BYTES = ['bytes ', 'bytes 70616964', 'bytes 00ff']
export const BOOLEANS = ['boolean true', 'boolean false']
