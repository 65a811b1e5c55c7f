// The system calls for zero copy and socket options, which Node's own modules lack. They need Linux and node:ffi (Node
// 26.9) or koffi.
import { requireKoffi } from './native/koffi.ts'

export interface LinuxCalls {
  /** True when all of these bytes are in the page cache, so that reading them needs no disk. */
  isCached(file: number, position: number, length: number): boolean
  /** `random` turns off reading ahead for this descriptor, and `dontNeed` drops the whole pages of the range. */
  advise(file: number, position: number, length: number, advice: keyof typeof ADVICE): void
  /** Returns the number of bytes that the socket accepted: 0 if it is full or has failed, or at the end of the file. */
  sendfile(socket: number, file: number, position: number, length: number): number
  /** Like `sendfile` for bytes in memory. MSG_MORE coalesces them with the next write, saving the peer a wake-up. */
  sendMore(socket: number, bytes: Buffer): number
  /**
   * A non-blocking read. Returns -1 if it would have to wait for a file lock, or if the file system does not support
   * non-blocking reads.
   */
  readAtOnce(file: number, position: number, target: Buffer): number
  /** Returns false if the kernel refuses the option, or the socket is closed. */
  setSocketOption(socket: number, option: keyof typeof SOCKET_OPTIONS, value: number): boolean
  /** The size of the send buffer, and the memory of the data that the peer has not acknowledged yet. */
  sendBuffer(socket: number): { sizeBytes: number; queuedBytes: number } | undefined
}

interface Libc {
  getpagesize(): number
  getsockopt(socket: number, level: number, name: number, value: Buffer, length: Buffer): number
  mmap(address: bigint, length: bigint, protection: number, flags: number, file: number, position: bigint): bigint
  mincore(address: bigint, length: bigint, pages: Buffer): number
  munmap(address: bigint, length: bigint): number
  posix_fadvise(file: number, position: bigint, length: bigint, advice: number): number
  send(socket: number, bytes: Buffer, length: bigint, flags: number): bigint
  sendfile(socket: number, file: number, position: Buffer, length: bigint): bigint
  setsockopt(socket: number, level: number, name: number, value: Buffer, length: number): number
  syscall(number: bigint, file: bigint, vector: Buffer, count: bigint, low: bigint, high: bigint, flags: bigint): bigint
}

const SIGNATURES = {
  getpagesize: { arguments: [], return: 'i32' },
  getsockopt: { arguments: ['i32', 'i32', 'i32', 'pointer', 'pointer'], return: 'i32' },
  mmap: { arguments: ['u64', 'u64', 'i32', 'i32', 'i32', 'i64'], return: 'i64' },
  mincore: { arguments: ['u64', 'u64', 'pointer'], return: 'i32' },
  munmap: { arguments: ['u64', 'u64'], return: 'i32' },
  posix_fadvise: { arguments: ['i32', 'i64', 'i64', 'i32'], return: 'i32' },
  send: { arguments: ['i32', 'pointer', 'u64', 'i32'], return: 'i64' },
  sendfile: { arguments: ['i32', 'i32', 'pointer', 'u64'], return: 'i64' },
  setsockopt: { arguments: ['i32', 'i32', 'i32', 'pointer', 'i32'], return: 'i32' },
  syscall: { arguments: ['i64', 'i64', 'pointer', 'i64', 'i64', 'i64', 'i64'], return: 'i64' }
}
const ADVICE = { random: 1, dontNeed: 4 }
const SOL_SOCKET = 1
/** SO_SNDBUF, SO_RCVBUF, SO_RCVLOWAT and SO_BUF_LOCK. */
const SOCKET_OPTIONS = { sendBuffer: 7, receiveBuffer: 8, lowWater: 18, bufferLock: 72 }
const SO_MEMINFO = 55
/** The offsets of SK_MEMINFO_SNDBUF and SK_MEMINFO_WMEM_QUEUED in its result, and the bytes up to their end. */
const MEMINFO = { size: 12, queued: 20, bytes: 24 }
/** Older releases of musl have no function for it. */
const SYS_PREADV2 = process.arch === 'x64' ? 327n : 286n
const RWF_NOWAIT = 8n
const MSG_NOSIGNAL = 0x4000
const MSG_MORE = 0x8000
const PROT_READ = 1
const MAP_SHARED = 1
const MAP_FAILED = -1n
const PAGES_PER_CALL = 1024

/** The number of bytes that this process has sent with sendfile. */
export const zeroCopy = { sentBytes: 0 }

interface Ffi {
  dlopen(path: null, signatures: typeof SIGNATURES): { functions: Libc }
  getRawPointer(bytes: Buffer): bigint
}

/** Returns the calls, or the reason why this process cannot make them. */
export function loadLinuxCalls(findFfi = nodeFfi): LinuxCalls | string {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return 'it needs Linux on x64 or arm64'
  try {
    const ffi = findFfi() ?? koffiAsFfi()
    return ffi === undefined ? 'it needs Node 26.9 or later, or the optional package koffi' : wrap(ffi)
  } catch (error) {
    return `the C library cannot be called: ${(error as Error).message}`
  }
}

const nodeFfi = (): Ffi | undefined => process.getBuiltinModule('node:ffi') as unknown as Ffi | undefined

interface Koffi {
  load(path: null): {
    func(name: string, result: string, parameters: string[]): (...values: unknown[]) => number | bigint
  }
  address(bytes: Buffer): bigint
}

const KOFFI_TYPES: Readonly<Record<string, string>> = { i32: 'int32', i64: 'int64', u64: 'uint64', pointer: 'void *' }

/** Bun and Deno are excluded, because their sockets differ from Node's. */
function koffiAsFfi(): Ffi | undefined {
  if ('bun' in process.versions || 'deno' in process.versions) return undefined
  let koffi: Koffi
  try {
    koffi = requireKoffi() as Koffi
  } catch {
    return undefined
  }
  const library = koffi.load(null)
  const functions = Object.entries(SIGNATURES).map(([name, signature]) => {
    const call = library.func(
      name,
      KOFFI_TYPES[signature.return],
      signature.arguments.map((type) => KOFFI_TYPES[type])
    )
    return [name, signature.return === 'i64' ? (...values: unknown[]) => BigInt(call(...values)) : call]
  })
  return {
    dlopen: () => ({ functions: Object.fromEntries(functions) }),
    getRawPointer: (bytes) => koffi.address(bytes)
  }
}

function wrap(ffi: Ffi): LinuxCalls {
  const libc = ffi.dlopen(null, SIGNATURES).functions
  const pageBytes = libc.getpagesize()
  const pages = Buffer.allocUnsafeSlow(PAGES_PER_CALL)
  const positionArgument = Buffer.allocUnsafeSlow(8)
  const vector = Buffer.allocUnsafeSlow(16)
  const intArgument = Buffer.allocUnsafeSlow(4)
  const memory = Buffer.allocUnsafeSlow(MEMINFO.bytes)
  // The mapping is never touched, so a failing disk cannot raise SIGBUS. Unlike cachestat, mincore leaves out pages
  // that are still being read.
  const arePagesCached = (file: number, firstPage: number, count: number): boolean => {
    const length = BigInt(count * pageBytes)
    const address = libc.mmap(0n, length, PROT_READ, MAP_SHARED, file, BigInt(firstPage * pageBytes))
    if (address === MAP_FAILED) return false
    const failed = libc.mincore(address, length, pages)
    libc.munmap(address, length)
    for (let page = 0; page < count; page++) {
      if ((pages[page] & 1) === 0) return false
    }
    return failed === 0
  }
  return {
    readAtOnce(file, position, target) {
      vector.writeBigUInt64LE(ffi.getRawPointer(target), 0)
      vector.writeBigUInt64LE(BigInt(target.length), 8)
      return Number(libc.syscall(SYS_PREADV2, BigInt(file), vector, 1n, BigInt(position), 0n, RWF_NOWAIT))
    },
    advise(file, position, length, advice) {
      const start = position - (position % pageBytes)
      libc.posix_fadvise(file, BigInt(start), BigInt(position + length - start), ADVICE[advice])
    },
    setSocketOption(socket, option, value) {
      intArgument.writeInt32LE(value | 0)
      return libc.setsockopt(socket, SOL_SOCKET, SOCKET_OPTIONS[option], intArgument, 4) === 0
    },
    sendBuffer(socket) {
      intArgument.writeInt32LE(memory.length)
      if (libc.getsockopt(socket, SOL_SOCKET, SO_MEMINFO, memory, intArgument) !== 0) return undefined
      return { sizeBytes: memory.readUInt32LE(MEMINFO.size), queuedBytes: memory.readUInt32LE(MEMINFO.queued) }
    },
    isCached(file, position, length) {
      const end = Math.ceil((position + length) / pageBytes)
      for (let page = Math.floor(position / pageBytes); page < end; page += PAGES_PER_CALL) {
        if (!arePagesCached(file, page, Math.min(end - page, PAGES_PER_CALL))) return false
      }
      return true
    },
    sendMore: (socket, bytes) =>
      Math.max(0, Number(libc.send(socket, bytes, BigInt(bytes.length), MSG_MORE | MSG_NOSIGNAL))),
    sendfile(socket, file, position, length) {
      positionArgument.writeBigInt64LE(BigInt(position))
      const sent = libc.sendfile(socket, file, positionArgument, BigInt(length))
      if (sent <= 0n) return 0
      zeroCopy.sentBytes += Number(sent)
      return Number(sent)
    }
  }
}
