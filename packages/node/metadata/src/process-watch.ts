// Detects that a broker's process has exited, long before its session expires. Each broker keeps an idle connection,
// its "lifeline", to every voter, and sends on it the address that it has bound, which is never a proxy's address. The
// process has exited if the lifeline has closed and that address, which accepted a connection before, now refuses one.
//
// A pause or a slow network closes no connection, and after a proxy restart the address still accepts connections.
// Standby controllers watch too, so that they know which brokers died together with the active controller.

import { type ApiVersionsRequest, ExtensionTag, type UnknownTaggedField } from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import { FAILOVER } from './controller/failover/thresholds.ts'

export interface BrokerProcess {
  readonly brokerId: number
  readonly brokerEpoch: number
  readonly host: string
  readonly port: number
}

interface Watched extends BrokerProcess {
  /** Undefined when the lifeline has closed. */
  connectionId: string | undefined
  hasAccepted: boolean
  isProbing: boolean
  retry?: TimerHandle
}

interface Owner {
  /** True while this controller is active, may fence brokers early, and the process has a session. */
  isWatched(process: BrokerProcess): boolean
  onEnded(process: BrokerProcess): void
}

const HEAD_BYTES = 4 + 8 + 2
const HOST_BYTES_MAX = 255
const BROKERS_MAX = 10_000
const SILENT_CODES: ReadonlySet<unknown> = new Set(['ETIMEDOUT', 'EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH'])
/** The kernel may close a process's connections before its listeners. */
const RETRIES_MS = [20, 100, 500]

export function encodeBrokerProcess({ brokerId, brokerEpoch, host, port }: BrokerProcess): UnknownTaggedField[] {
  const head = Buffer.alloc(HEAD_BYTES)
  head.writeUInt16BE(port, head.writeBigInt64BE(BigInt(brokerEpoch), head.writeInt32BE(brokerId)))
  return [{ tag: ExtensionTag.BROKER_PROCESS, data: Buffer.concat([head, Buffer.from(host)]) }]
}

export function decodeBrokerProcess({ unknownTaggedFields }: ApiVersionsRequest): BrokerProcess | undefined {
  const data = unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.BROKER_PROCESS)?.data
  if (data === undefined || data.length <= HEAD_BYTES || data.length > HEAD_BYTES + HOST_BYTES_MAX) return undefined
  return {
    brokerId: data.readInt32BE(0),
    brokerEpoch: Number(data.readBigInt64BE(4)),
    port: data.readUInt16BE(12),
    host: data.toString('utf8', HEAD_BYTES)
  }
}

export class ProcessWatch {
  readonly #world: World
  readonly #owner: Owner
  readonly #watched = new Map<number, Watched>()

  constructor(world: World, owner: Owner) {
    this.#world = world
    this.#owner = owner
  }

  onLifeline(process: BrokerProcess, connectionId: string): void {
    let watched = this.#watched.get(process.brokerId)
    if (watched === undefined ? this.#watched.size >= BROKERS_MAX : watched.brokerEpoch > process.brokerEpoch) return
    if (watched?.brokerEpoch !== process.brokerEpoch || watched.connectionId !== connectionId) {
      watched?.retry?.cancel()
      watched = { ...process, connectionId, hasAccepted: false, isProbing: false }
      this.#watched.set(process.brokerId, watched)
    }
    if (!watched.hasAccepted) void this.#probe(watched, 0)
  }

  onDisconnected(connectionId: string): void {
    const watched = this.#watched.values().find((each) => each.connectionId === connectionId)
    if (watched === undefined) return
    watched.connectionId = undefined
    this.check(watched.brokerId)
  }

  /**
   * Called when a broker gets a session, either from a new controller or from a heartbeat whose sender has since
   * exited.
   */
  check(brokerId: number, attempt = 0): void {
    const watched = this.#watched.get(brokerId)
    if (watched !== undefined && this.#isSuspect(watched)) void this.#probe(watched, attempt)
  }

  /** The processes with a session whose port has accepted a probe, which shows that no firewall drops probes. */
  probeable(): BrokerProcess[] {
    return [...this.#watched.values()].filter((watched) => watched.hasAccepted && this.#owner.isWatched(watched))
  }

  stop(): void {
    for (const { retry } of this.#watched.values()) retry?.cancel()
  }

  #isSuspect(watched: Watched): boolean {
    const isCurrent = this.#watched.get(watched.brokerId) === watched
    return isCurrent && watched.hasAccepted && watched.connectionId === undefined && this.#owner.isWatched(watched)
  }

  async #probe(watched: Watched, attempt: number): Promise<void> {
    if (watched.isProbing) return
    watched.retry?.cancel()
    watched.isProbing = true
    const outcome = await probePort(this.#world, watched)
    watched.isProbing = false
    watched.hasAccepted ||= outcome === 'accepted'
    if (!this.#isSuspect(watched)) return
    if (outcome === 'refused') this.#owner.onEnded(watched)
    else if (attempt < RETRIES_MS.length)
      watched.retry = this.#world.timers.schedule(RETRIES_MS[attempt], () => this.check(watched.brokerId, attempt + 1))
  }
}

/** `failed` is a local error, such as a lack of file descriptors, and says nothing about the host. */
export async function probePort(
  { network }: World,
  { host, port }: Pick<BrokerProcess, 'host' | 'port'>
): Promise<'accepted' | 'refused' | 'silent' | 'failed'> {
  try {
    const socket = await network.connect({ host, port, timeoutMs: FAILOVER.probeTimeoutMs })
    socket.setHandlers({ onData() {}, onDrain() {}, onClose() {}, onEnd() {} })
    socket.destroy()
    return 'accepted'
  } catch (error) {
    const { code } = error as { code?: unknown }
    if (code === 'ECONNREFUSED') return 'refused'
    return SILENT_CODES.has(code) ? 'silent' : 'failed'
  }
}
