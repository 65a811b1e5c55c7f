// Removes a member from its group once the connection of its last heartbeat has closed, and it has not returned within
// its reconnect timeout. A killed process closes its connections, while a busy or slow one does not. Only members that
// ask for it are watched: the workers of queues, and the instances of Streams. A member that is still alive rejoins.
// This state is only in memory, so after a coordinator change the session timeout applies until the next heartbeat.
import type { TimerHandle, World } from '@odradek/world'
import type { RequestContext } from '../request/handler.ts'

export interface WatchedMember {
  readonly reconnectTimeoutMs: number
  /** Takes the member out of its group. It must not refer to the request or its connection. */
  readonly remove: () => unknown
}

type Connection = Pick<RequestContext, 'connectionId' | 'isDisconnected'>
type Entry = WatchedMember & { readonly connectionId: string; timer?: TimerHandle }

/** Beyond this limit, the oldest members are forgotten, and only their session timeout applies. */
const MEMBERS_MAX = 10_000

export class LostMembers {
  readonly #world: World
  readonly #members = new Map<string, Entry>()

  constructor(world: World) {
    this.#world = world
  }

  /** `member` is undefined if it has left, or has not asked to be watched. */
  onHeartbeat(
    { groupId, memberId }: Record<'groupId' | 'memberId', string>,
    { connectionId, isDisconnected }: Connection,
    member: WatchedMember | undefined
  ): void {
    if (member === undefined && this.#members.size === 0) return
    const key = JSON.stringify([groupId, memberId])
    // The response to a request can be ready after the member has moved to another connection.
    if (isDisconnected && this.#members.has(key)) return
    this.#forget(key)
    if (member === undefined) return

    const [oldest] = this.#members.keys()
    if (this.#members.size >= MEMBERS_MAX) this.#forget(oldest)
    this.#members.set(key, { ...member, connectionId })
    if (isDisconnected) this.onDisconnected(connectionId)
  }

  onDisconnected(connectionId: string): void {
    for (const [key, member] of this.#members) {
      if (member.connectionId !== connectionId) continue

      member.timer ??= this.#world.timers.schedule(member.reconnectTimeoutMs, () => {
        this.#members.delete(key)
        member.remove()
      })
    }
  }

  close(): void {
    for (const key of this.#members.keys()) this.#forget(key)
  }

  #forget(key: string): void {
    this.#members.get(key)?.timer?.cancel()
    this.#members.delete(key)
  }
}
