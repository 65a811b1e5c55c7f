// Concurrent commands detect each other through leases: small objects that their owners rewrite periodically.
//
// Each command writes its own lease before it lists the others, so at least one of two commands sees the other.
//  - One writer (a backup or a prune) runs at a time. The next one watches an existing lease, and revokes it if it does
//    not change, which needs no shared clock. An owner that was only paused notices that before it writes again.
//  - Readers (restores and verifications) never wait. Nothing is pruned while a reader has a lease.
//  - On a full disk, a lease is an empty file, which needs no data block.
import { sleep, type TimerHandle, unlessAborted, type World } from '@odradek/world'
import { backupRefusal } from '../findings/backup-refusal.ts'
import { isDiskFull, type Objects } from './objects.ts'

type Kind = 'write' | 'read'

const RENEW_MS: Record<Kind, number> = { write: 1500, read: 60_000 }
/** How long a writer trusts its lease after a renewal. Must be well below WRITE_LEASE_TIMEOUT_MS. */
const TRUSTED_MS = 3000
/** A writer whose lease stays unchanged for this long is considered dead. */
const WRITE_LEASE_TIMEOUT_MS = 6000
const WATCH_MS = 250
const WATCHED_MS_MAX = 60_000
/** This timeout is compared across machines, so it allows for clock skew. */
const READ_LEASE_MS = 30 * 60_000
const REVOKED_RETENTION_MS = 30 * 86_400_000
const RELEASE_MS = 3000

const LEASE_NAME = /^(write|read)-(\d+)-[0-9a-f]+(\.ended)?$/
const parseLeaseTimeMs = (name: string): number => Number(LEASE_NAME.exec(name)?.[2])

async function listOpenLeases(objects: Objects, kind: Kind): Promise<string[]> {
  const names = new Set(await objects.list('leases'))
  const isOpen = (name: string) => !name.endsWith('.ended') && !names.has(`${name}.ended`)
  return [...names].filter((name) => LEASE_NAME.exec(name)?.[1] === kind && isOpen(name))
}

/** Whether a restore or a verification is running. Deletes the leases of readers that died. */
export async function hasReaders({ clock }: World, objects: Objects): Promise<boolean> {
  for (const name of await listOpenLeases(objects, 'read')) {
    const content = await objects.get(`leases/${name}`)
    if (content === undefined) continue

    const renewedMs = Number.parseInt(String(content), 10) || parseLeaseTimeMs(name)
    if (clock.now() - renewedMs < READ_LEASE_MS) return true
    await objects.delete(`leases/${name}`)
  }
  return false
}

export class Lease {
  readonly #world: World
  readonly #objects: Objects
  readonly #kind: Kind
  readonly #name: string
  #state: 'waiting' | 'holding' | 'ended' = 'waiting'
  #renewals = 0
  /** The empty leases that a reader wrote to renew this lease on a full disk, oldest first. */
  readonly #substitutes: string[] = []
  #trustedUntilMs = -Infinity
  #renewing: Promise<void> | undefined
  #timer: TimerHandle | undefined

  /** Throws for a writer if another writer is running. */
  static async take(world: World, objects: Objects, kind: Kind): Promise<Lease> {
    const lease = new Lease(world, objects, kind)
    try {
      await lease.renew()
      lease.#scheduleRenewal()
      const rivals = kind === 'write' ? await listOpenLeases(objects, 'write') : []
      for (const rival of rivals.filter((name) => name !== lease.#name)) await lease.#waitForRival(rival)
    } catch (error) {
      await lease[Symbol.asyncDispose]()
      throw error
    }

    if (lease.#state === 'waiting') lease.#state = 'holding'
    return lease
  }

  private constructor(world: World, objects: Objects, kind: Kind) {
    this.#world = world
    this.#objects = objects
    this.#kind = kind
    this.#name = this.#createName()
  }

  /** Throws unless the lease is still held. Sends no request as long as the periodic renewals succeed. */
  async confirm(): Promise<void> {
    const isTrusted = () => this.#state !== 'ended' && this.#world.clock.monotonicMs() < this.#trustedUntilMs
    // A renewal in flight may have started before this process was paused.
    if (!isTrusted()) await this.#renewing
    if (!isTrusted()) await this.renew()
  }

  /** Rewrites the lease, and throws if another backup has revoked it. */
  renew(): Promise<void> {
    this.#renewing ??= this.#rewrite().finally(() => {
      this.#renewing = undefined
    })
    return this.#renewing
  }

  /** Deletes the leases that were revoked long ago. */
  async removeExpired(): Promise<void> {
    const nowMs = this.#world.clock.now()
    for (const name of await this.#objects.list('leases')) {
      if (!name.endsWith('.ended') || !(nowMs - parseLeaseTimeMs(name) > REVOKED_RETENTION_MS)) continue
      await this.#objects.delete(`leases/${name.replace('.ended', '')}`)
      await this.#objects.delete(`leases/${name}`)
    }
  }

  /** Releases the lease, even after Ctrl-C. Never throws, because a leftover lease expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#state = 'ended'
    this.#timer?.cancel()

    const limit = new AbortController()
    const timer = this.#world.timers.schedule(RELEASE_MS, () => limit.abort())
    const objects = this.#objects.withSignal(limit.signal)
    const key = `leases/${this.#name}`
    await unlessAborted(Promise.resolve(this.#renewing), limit.signal).catch(() => undefined)
    // A user without delete permission releases the lease by adding an `.ended` object.
    await objects
      .delete(key)
      .catch(() => objects.put(`${key}.ended`))
      .catch(() => undefined)
    await Promise.allSettled(this.#substitutes.map((each) => objects.delete(each)))
    timer.cancel()
  }

  async #rewrite(): Promise<void> {
    const { clock } = this.#world
    const startMs = clock.monotonicMs()
    if (this.#state !== 'ended') {
      this.#renewals++
      const content = `${Math.floor(clock.now())} ${this.#renewals} ${this.#state}\n`
      await this.#objects.put(`leases/${this.#name}`, Buffer.from(content)).catch((error: unknown) => {
        if (!isDiskFull(error)) throw error
        return this.#renewWithoutSpace()
      })
      if ((await this.#read(`${this.#name}.ended`)) !== undefined) this.#state = 'ended'
    }

    if (this.#state === 'ended') throw backupRefusal({ code: 'LOCATION_TAKEN_OVER', location: this.#objects.location })
    this.#trustedUntilMs = startMs + TRUSTED_MS
  }

  /** An empty lease stores its timestamp only in its name, so a reader renews it by creating a new lease. */
  async #renewWithoutSpace(): Promise<void> {
    const key = `leases/${this.#kind === 'write' ? this.#name : this.#createName()}`
    await this.#objects.put(key)
    if (this.#kind === 'read') this.#substitutes.push(key)
    // Keep the previous lease, because a writer may have just listed it.
    if (this.#substitutes.length > 2) await this.#objects.delete(this.#substitutes.shift()!)
  }

  #createName(): string {
    return `${this.#kind}-${Math.floor(this.#world.clock.now())}-${this.#world.random.bytes(8).toString('hex')}`
  }

  #scheduleRenewal(): void {
    if (this.#state === 'ended') return
    // A persistent failure is reported by the next `confirm`.
    const again = () => this.#scheduleRenewal()
    this.#timer = this.#world.timers.schedule(RENEW_MS[this.#kind], () => void this.renew().then(again, again))
  }

  /**
   * Waits until another writer releases its lease or stops renewing it. If both writers are waiting, the one with the
   * lower lease name wins.
   */
  async #waitForRival(rival: string): Promise<void> {
    const { clock } = this.#world
    let seen = await this.#read(rival)
    let changedMs = clock.monotonicMs()
    const deadlineMs = changedMs + WATCHED_MS_MAX
    while (seen !== undefined && clock.monotonicMs() - changedMs < WRITE_LEASE_TIMEOUT_MS) {
      await sleep(this.#world, WATCH_MS, this.#objects.signal)
      const content = await this.#read(rival)
      if (content === undefined) return
      if (content === seen) continue

      const rivalGoesFirst = content.includes('holding') || rival < this.#name
      if (rivalGoesFirst || clock.monotonicMs() > deadlineMs) {
        throw backupRefusal({
          code: 'LOCATION_BUSY',
          location: this.#objects.location,
          sinceMs: parseLeaseTimeMs(rival)
        })
      }
      seen = content
      changedMs = clock.monotonicMs()
    }
    if (seen === undefined) return

    await this.#objects.put(`leases/${rival}.ended`)
    // The rival trusts its last renewal for TRUSTED_MS. It may have renewed just now, or undetectably on a full disk.
    if (seen === '' || (await this.#read(rival)) !== seen)
      await sleep(this.#world, WRITE_LEASE_TIMEOUT_MS, this.#objects.signal)
  }

  async #read(name: string): Promise<string | undefined> {
    return (await this.#objects.get(`leases/${name}`))?.toString()
  }
}
