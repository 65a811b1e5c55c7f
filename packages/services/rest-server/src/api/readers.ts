// The state that the read routes share: one follower per principal, the limits on streams, and the memory budget for
// response data that clients have not read yet.
import { isUtf8 } from 'node:buffer'
import { FairShare, RESPONSES, Shares } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import { HttpError } from '@odradek/http'
import { Follower, FollowerBudget, type Subscription, type Taken } from '@odradek/operations/follower'
import type { Call } from '../call.ts'
import type { ClientOptions, Principal, Release } from '../principals.ts'
import { splitSendId } from '../record-headers.ts'
import type { RestSettings } from '../settings.ts'
import type { ReadQuery } from './read-query.ts'

const LINGER_MS = 10_000
/** A chunk up to this size bypasses the memory budget, so that slow readers cannot block small events. */
const SMALL_CHARS = 4096

export class Readers {
  readonly #settings: RestSettings
  readonly #brokerClock: ClientOptions['brokerClock']
  readonly #budget: FollowerBudget
  readonly #followers = new WeakMap<Principal, Follower>()
  readonly #subjects: Shares
  readonly #open = new Set<Subscription>()
  readonly #unread = new FairShare(() => RESPONSES.bytesMax / 2)
  /** Caches the JSON of a record, so that it is encoded once for all streams. */
  readonly #texts = new WeakMap<ConsumerRecord, string>()
  #count = 0
  #isClosed = false

  constructor(settings: RestSettings, brokerClock: ClientOptions['brokerClock']) {
    this.#brokerClock = brokerClock
    this.#settings = settings
    this.#subjects = new Shares(Number.POSITIVE_INFINITY, settings['streams.per.subject.max'])
    this.#budget = new FollowerBudget({
      cacheBytesMax: settings['cache.max.bytes'],
      replaysMax: settings['replays.max'],
      readersMax: settings['followed.topics.max'],
      lingerMs: LINGER_MS
    })
  }

  /** The subscription is disposed when the response finishes. */
  async subscribe(call: Call, { topic, ...options }: ReadQuery): Promise<Subscription> {
    const release = this.#admit(call)
    const subscription = await this.#findFollower(call)
      .subscribe(topic, options)
      .catch((error: unknown) => {
        release()
        throw error
      })

    const end = (): void => {
      this.#open.delete(subscription)
      subscription[Symbol.dispose]()
      release()
    }
    this.#open.add(subscription)
    if (call.request.signal.aborted) end()
    else call.request.signal.addEventListener('abort', end, { once: true })
    return subscription
  }

  requireOpen(): void {
    if (this.#isClosed) throw new HttpError(503, 'The service is stopping: try again')
  }

  /**
   * Returns a function that sets how many unread characters this response holds, and that throws if the budget has no
   * room for them. The reservation is released when the response finishes.
   */
  countUnread({ caller, request }: Call): (chars: number) => void {
    let held = 0
    const hold = (chars: number): void => {
      const more = (chars <= SMALL_CHARS || request.signal.aborted ? 0 : chars) - held
      if (more === 0) return
      const isAlone = this.#unread.total === held
      if (more > 0 && !isAlone && !this.#unread.hasRoom(caller.name, more))
        throw new HttpError(503, 'Slow readers fill the memory for responses: try again')
      this.#unread.add(caller.name, more)
      held += more
    }
    request.signal.addEventListener('abort', () => hold(0), { once: true })
    return hold
  }

  /** Returns one line of JSON, whatever bytes the record contains. */
  encode({ record, gap }: Taken): string {
    if (record === undefined) return JSON.stringify({ type: 'gap', ...gap })
    const known = this.#texts.get(record)
    if (known !== undefined) return known

    const { partition, offset, timestamp } = record
    const { sendId, headers: sent } = splitSendId(record.headers)
    const headers = sent.map(({ key, value }) => ({ key, ...encodeBytes('value', value) }))
    const contents = { ...encodeBytes('key', record.rawKey), ...encodeBytes('value', record.rawValue), headers }
    const text = JSON.stringify({ type: 'record', partition, offset, timestamp, ...contents, sendId })
    this.#texts.set(record, text)
    return text
  }

  close(): void {
    this.#isClosed = true
    for (const subscription of this.#open) subscription.wake()
    for (const reader of this.#budget.readers)
      reader.end({ error: new HttpError(503, 'The service is stopping: try again') })
  }

  #admit({ caller }: Call): Release {
    this.requireOpen()
    if (this.#count >= this.#settings['streams.max'])
      throw new HttpError(503, `${this.#count} streams and reads are open, which is streams.max: try again`)
    // Only token subjects are limited, because a cluster user may be a server that reads for many end users.
    const releaseSubject = caller.grants === undefined ? () => {} : this.#subjects.take(caller.name)
    if (releaseSubject === undefined)
      throw new HttpError(
        429,
        'The subject of this token has as many streams and reads as streams.per.subject.max allows'
      )

    this.#count++
    return () => {
      this.#count--
      releaseSubject()
    }
  }

  #findFollower({ principal, world }: Call): Follower {
    const known = this.#followers.get(principal)
    if (known !== undefined) return known
    const openConsumer = principal.openConsumer.bind(principal)
    const openAdmin = (address: string) => principal.kafka.admin({ 'bootstrap.servers': address })
    const follower = new Follower(
      { admin: principal.admin, openAdmin, openConsumer, world, brokerClock: this.#brokerClock },
      this.#budget
    )
    this.#followers.set(principal, follower)
    return follower
  }
}

function encodeBytes(name: string, bytes: Buffer | null): Record<string, string | null> {
  if (bytes === null || isUtf8(bytes)) return { [name]: bytes?.toString() ?? null }
  return { [`${name}Base64`]: bytes.toString('base64') }
}
