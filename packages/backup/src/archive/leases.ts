// Commands that use one location at the same time find each other by leases: small objects that their owners rewrite.
//
// Each command writes its own lease first and then lists the others, so of two commands at least one sees the other.
//  - One backup writes at a time. The next one watches a lease that it finds, and ends it if it stays unchanged. That
//    needs no common clock. An owner that was only paused finds its lease ended before it writes again.
//  - Restores and verifications wait for nobody. Nothing is pruned while one of them has a lease.
import { OdradekError } from '@odradek/base'
import { sleep, type TimerHandle, unlessAborted, type World } from '@odradek/world'
import type { Objects } from './objects.ts'

type Kind = 'write' | 'read'

const RENEW_MS: Record<Kind, number> = { write: 1500, read: 60_000 }
/** A writer relies on a renewal for this long. It is well below SILENT_MS. */
const TRUSTED_MS = 3000
/** A writer whose lease stays unchanged for this long is taken for dead. */
const SILENT_MS = 6000
const WATCH_MS = 250
const WATCHED_MS_MAX = 60_000
/** Compared across machines, so it leaves room for clocks that differ. */
const READ_LEASE_MS = 30 * 60_000
const ENDED_KEPT_MS = 30 * 86_400_000
const RELEASE_MS = 3000

const LEASE_NAME = /^(write|read)-(\d+)-[0-9a-f]+(\.ended)?$/
const takenMs = (name: string): number => Number(LEASE_NAME.exec(name)?.[2])

export class Lease {
  readonly #world: World
  readonly #objects: Objects
  readonly #kind: Kind
  readonly #name: string
  #state: 'waiting' | 'holding' | 'ended' = 'waiting'
  #renewals = 0
  #trustedUntilMs = -Infinity
  #renewing: Promise<void> | undefined
  #timer: TimerHandle | undefined

  /** Throws when another backup is running and this is one too. */
  static async take(world: World, objects: Objects, kind: Kind): Promise<Lease> {
    const lease = new Lease(world, objects, kind)
    try {
      await lease.renew()
      lease.#renewRegularly()
      const rivals = kind === 'write' ? await lease.#listOthers('write') : []
      for (const rival of rivals) await lease.#outlast(rival)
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
    this.#name = `${kind}-${Math.floor(world.clock.now())}-${world.random.bytes(8).toString('hex')}`
  }

  /** Throws unless the lease still holds. It costs no request while the regular renewals succeed. */
  async confirm(): Promise<void> {
    const isTrusted = () => this.#state !== 'ended' && this.#world.clock.monotonicMs() < this.#trustedUntilMs
    // A renewal that is on its way may have begun before a pause of this process.
    if (!isTrusted()) await this.#renewing
    if (!isTrusted()) await this.renew()
  }

  /** Rewrites the lease, and throws if another backup has ended it. */
  renew(): Promise<void> {
    this.#renewing ??= this.#rewrite().finally(() => {
      this.#renewing = undefined
    })
    return this.#renewing
  }

  /** Whether a restore or a verification is running. Deletes the leases of commands that ended long ago. */
  async hasReaders(): Promise<boolean> {
    const nowMs = this.#world.clock.now()
    for (const name of await this.#listOthers('read')) {
      const content = await this.#read(name)
      if (content === undefined) continue
      // A lease in a folder is empty for a moment after its creation.
      const renewedMs = Number.parseInt(content, 10) || takenMs(name)
      if (nowMs - renewedMs < READ_LEASE_MS) return true
      await this.#objects.delete(`leases/${name}`)
    }

    for (const name of await this.#objects.list('leases')) {
      if (!name.endsWith('.ended') || !(nowMs - takenMs(name) > ENDED_KEPT_MS)) continue
      await this.#objects.delete(`leases/${name.replace('.ended', '')}`)
      await this.#objects.delete(`leases/${name}`)
    }
    return false
  }

  /** Gives the lease up, also after Ctrl-C. It never throws, because a lease that stays behind expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#state = 'ended'
    this.#timer?.cancel()

    const limit = new AbortController()
    const timer = this.#world.timers.schedule(RELEASE_MS, () => limit.abort())
    const objects = this.#objects.withSignal(limit.signal)
    const key = `leases/${this.#name}`
    await unlessAborted(Promise.resolve(this.#renewing), limit.signal).catch(() => undefined)
    // A user who may only add objects ends the lease by adding one.
    await objects
      .delete(key)
      .catch(() => objects.put(`${key}.ended`))
      .catch(() => undefined)
    timer.cancel()
  }

  async #rewrite(): Promise<void> {
    const { clock } = this.#world
    const startMs = clock.monotonicMs()
    if (this.#state !== 'ended') {
      this.#renewals++
      const content = `${Math.floor(clock.now())} ${this.#renewals} ${this.#state}\n`
      await this.#objects.put(`leases/${this.#name}`, Buffer.from(content))
      if ((await this.#read(`${this.#name}.ended`)) !== undefined) this.#state = 'ended'
    }

    if (this.#state === 'ended') {
      const message = `This backup stood still, and another one has taken over ${this.#objects.location}.`
      throw new OdradekError('BACKUP_REFUSED', message)
    }
    this.#trustedUntilMs = startMs + TRUSTED_MS
  }

  #renewRegularly(): void {
    if (this.#state === 'ended') return
    // A failure that lasts is reported by the next `confirm`.
    const again = () => this.#renewRegularly()
    this.#timer = this.#world.timers.schedule(RENEW_MS[this.#kind], () => void this.renew().then(again, again))
  }

  /**
   * Waits until another writer has left or has fallen silent. Of two that wait, the one with the lower name goes on.
   */
  async #outlast(rival: string): Promise<void> {
    const { clock } = this.#world
    let seen = await this.#read(rival)
    let changedMs = clock.monotonicMs()
    const deadlineMs = changedMs + WATCHED_MS_MAX
    while (seen !== undefined && clock.monotonicMs() - changedMs < SILENT_MS) {
      await sleep(this.#world, WATCH_MS, this.#objects.signal)
      const content = await this.#read(rival)
      if (content === undefined) return
      if (content === seen) continue

      const rivalGoesFirst = content.includes('holding') || rival < this.#name
      if (rivalGoesFirst || clock.monotonicMs() > deadlineMs) throw this.#busy(rival)
      seen = content
      changedMs = clock.monotonicMs()
    }
    if (seen === undefined) return

    await this.#objects.put(`leases/${rival}.ended`)
    // The rival may have woken up and renewed its lease just before that, and relies on it for a while.
    if ((await this.#read(rival)) !== seen) await sleep(this.#world, SILENT_MS, this.#objects.signal)
  }

  #busy(rival: string): OdradekError {
    const since = new Date(takenMs(rival)).toISOString()
    const what = `Another backup has been writing to ${this.#objects.location} since ${since}`
    return new OdradekError('BACKUP_REFUSED', `${what}. Run this one when it has ended.`)
  }

  async #listOthers(kind: Kind): Promise<string[]> {
    const names = new Set(await this.#objects.list('leases'))
    const isOpen = (name: string) => !name.endsWith('.ended') && !names.has(`${name}.ended`)
    return [...names].filter((name) => LEASE_NAME.exec(name)?.[1] === kind && isOpen(name) && name !== this.#name)
  }

  async #read(name: string): Promise<string | undefined> {
    return (await this.#objects.get(`leases/${name}`))?.toString()
  }
}
