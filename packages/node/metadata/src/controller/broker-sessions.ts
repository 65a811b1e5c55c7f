// The sessions of brokers, with the last heartbeat and the metadata offset of each. They are only in memory: a new
// leader gives every unfenced broker a new session. A broker that has shut down has none, so another incarnation of it
// may register at once; one that is fenced while it recovers its logs has one. Times are monotonic ms.
// In Apache Kafka: BrokerHeartbeatManager.
import type { LinkReport } from './failover/link-reports.ts'

interface BrokerSession {
  readonly brokerId: number
  lastContactMs: number
  metadataOffset: number
  /** A fenced broker serves no clients, so requests do not wait for its metadata. */
  isFenced: boolean
  /** During a controlled shutdown: the offset that all other live brokers must reach before the broker may stop. */
  controlledShutdownOffset: number | undefined
  /** From the last heartbeat, unless the broker would be fenced or shutting down even with working links. */
  links?: LinkReport
  /** Another process has tried to register with this id since the last heartbeat. */
  hasSuccessor?: boolean
}

type Contact = Pick<BrokerSession, 'metadataOffset' | 'isFenced' | 'links'>

export class BrokerSessions {
  readonly #timeoutMs: number
  readonly #sessions = new Map<number, BrokerSession>()
  /** Offsets of the registration records that were written in this term. */
  readonly #registrationOffsets = new Map<number, number>()

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  /** A new leader has no sessions, and creates one for each broker in `brokerIds`. */
  reset(brokerIds: Iterable<number>, now: number): void {
    this.#sessions.clear()
    // Brokers may have registered with another leader since the last term.
    this.#registrationOffsets.clear()
    for (const brokerId of brokerIds) this.touch(brokerId, { metadataOffset: -1, isFenced: false }, now)
  }

  touch(brokerId: number, contact: Contact, now: number): void {
    const controlledShutdownOffset = contact.isFenced
      ? undefined
      : this.#sessions.get(brokerId)?.controlledShutdownOffset
    this.#sessions.set(brokerId, { brokerId, lastContactMs: now, ...contact, controlledShutdownOffset })
  }

  /**
   * Moves the start of a new session back to an earlier contact. At least half of the session remains, because the
   * broker could not send heartbeats while the quorum had no leader.
   */
  backdate(brokerId: number, contactMs: number): void {
    const session = this.#sessions.get(brokerId)
    if (session !== undefined) session.lastContactMs = Math.max(contactMs, session.lastContactMs - this.#timeoutMs / 2)
  }

  /** By sender. */
  linkReports(): Map<number, LinkReport> {
    const reports = new Map<number, LinkReport>()
    for (const { brokerId, links } of this.#sessions.values()) {
      if (links !== undefined) reports.set(brokerId, links)
    }
    return reports
  }

  markFenced(brokerId: number): void {
    const session = this.#sessions.get(brokerId)
    if (session === undefined) return
    session.isFenced = true
    session.links = undefined
  }

  markSuccessor(brokerId: number): void {
    const session = this.#sessions.get(brokerId)
    if (session !== undefined) session.hasSuccessor = true
  }

  hasSuccessor(brokerId: number): boolean {
    return this.#sessions.get(brokerId)?.hasSuccessor === true
  }

  remove(brokerId: number): void {
    this.#sessions.delete(brokerId)
  }

  hasValidSession(brokerId: number, now: number): boolean {
    const session = this.#sessions.get(brokerId)
    return session !== undefined && now - session.lastContactMs < this.#timeoutMs
  }

  /** The time since the last heartbeat, at most the timeout: a session is forgotten after it. */
  msSinceHeartbeat(brokerId: number, now: number): number {
    return Math.min(this.#timeoutMs, now - (this.#sessions.get(brokerId)?.lastContactMs ?? Number.NEGATIVE_INFINITY))
  }

  /** A broker whose session has expired, or undefined. */
  findStale(now: number): number | undefined {
    return this.#sessions.values().find((session) => now - session.lastContactMs >= this.#timeoutMs)?.brokerId
  }

  /** The next expiry without further heartbeats, or undefined without sessions. */
  get nextExpiryMs(): number | undefined {
    let next: number | undefined
    for (const session of this.#sessions.values()) {
      if (next === undefined || session.lastContactMs + this.#timeoutMs < next)
        next = session.lastContactMs + this.#timeoutMs
    }
    return next
  }

  setControlledShutdownOffset(brokerId: number, offset: number): void {
    const session = this.#sessions.get(brokerId)
    if (session !== undefined) session.controlledShutdownOffset = offset
  }

  /**
   * True if every active broker has read the leader changes from this broker's controlled shutdown. Brokers that are
   * fenced or shutting down do not count.
   */
  areOthersPastShutdownOf(brokerId: number): boolean {
    const offset = this.#sessions.get(brokerId)?.controlledShutdownOffset
    if (offset === undefined) return true
    for (const session of this.#sessions.values()) {
      if (!session.isFenced && session.controlledShutdownOffset === undefined && session.metadataOffset < offset)
        return false
    }
    return true
  }

  registered(brokerId: number, offset: number): void {
    this.#registrationOffsets.set(brokerId, offset)
  }

  /** The offset that a broker must have read before it can be unfenced. */
  registrationOffset(brokerId: number, brokerEpoch: number): number {
    return this.#registrationOffsets.get(brokerId) ?? brokerEpoch
  }
}
