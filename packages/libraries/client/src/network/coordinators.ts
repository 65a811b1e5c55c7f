// A cache of the coordinators of groups, transactions and share partitions. A coordinator is looked up on demand, and
// is cached until a response shows that it has changed.
import { CoordinatorType, ErrorCode, FindCoordinatorRequest, FindCoordinatorResponse } from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import { KafkaError } from '../errors.ts'
import type { Node } from './metadata.ts'

export type CoordinatorKind = 'group' | 'transaction' | 'share'

const keyTypes: Readonly<Record<CoordinatorKind, number>> = {
  group: CoordinatorType.GROUP,
  transaction: CoordinatorType.TRANSACTION,
  share: CoordinatorType.SHARE
}

/** An admin client may ask for any number of groups, so the cache is limited. */
const KEPT_MAX = 1_000

export class CoordinatorCache {
  readonly #nodes = new Map<string, Node>()
  /** A coordinator that has failed twice in the same way. It may be cut off, and would then name itself again. */
  suspectId: number | undefined
  #lastFailure: { readonly nodeId: number; readonly errorCode: number } | undefined

  get(kind: CoordinatorKind, key: string): Node | undefined {
    return this.#nodes.get(`${kind}:${key}`)
  }

  /** Forgets a coordinator that has failed a request. */
  onFailure(kind: CoordinatorKind, key: string, errorCode: number): void {
    const nodeId = this.get(kind, key)?.id
    if (nodeId === undefined) return
    if (this.#lastFailure?.nodeId === nodeId && this.#lastFailure.errorCode === errorCode) this.suspectId = nodeId
    this.#lastFailure = { nodeId, errorCode }
    this.forget(kind, key)
  }

  forget(kind: CoordinatorKind, key: string): void {
    this.#nodes.delete(`${kind}:${key}`)
  }

  /** Forgets a lost coordinator, and looks up its successors on a connection where no fetch is waiting. */
  replace(nodeId: number, connection: ClientConnection | undefined): void {
    const lost = [...this.#nodes].filter(([, { id }]) => id === nodeId).map(([entry]) => entry)
    for (const entry of lost) this.#nodes.delete(entry)
    if (connection === undefined) return

    for (const kind of Object.keys(keyTypes) as CoordinatorKind[]) {
      const keys = lost.filter((entry) => entry.startsWith(`${kind}:`)).map((entry) => entry.slice(kind.length + 1))
      // After a failure, the next request for a key repeats the lookup.
      if (keys.length > 0) this.find(connection, kind, keys).catch(() => {})
    }
  }

  /**
   * One request for all keys, or one for each with brokers before 3.0. A key that currently has no coordinator gets an
   * error.
   */
  async find(
    connection: ClientConnection,
    kind: CoordinatorKind,
    keys: readonly string[],
    signal?: AbortSignal
  ): Promise<Map<string, Node | KafkaError>> {
    const version = connection.versionFor(FindCoordinatorRequest, kind === 'share' ? { min: 6 } : undefined)
    const keyType = keyTypes[kind]
    const results = new Map<string, Node | KafkaError>()

    if (version >= 4) {
      const body = { keyType, coordinatorKeys: keys }
      const { coordinators } = await connection.send(FindCoordinatorRequest, FindCoordinatorResponse, body, {
        version,
        signal
      })
      for (const found of coordinators) results.set(found.key, this.#remember(kind, found.key, found))
    } else {
      const ask = async (key: string): Promise<void> => {
        const found = await connection.send(
          FindCoordinatorRequest,
          FindCoordinatorResponse,
          { keyType, key },
          { version, signal }
        )
        results.set(key, this.#remember(kind, key, found))
      }
      await Promise.all(keys.map(ask))
    }

    for (const key of keys) {
      if (!results.has(key)) results.set(key, new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE))
    }
    return results
  }

  #remember(
    kind: CoordinatorKind,
    key: string,
    found: { errorCode: number; errorMessage: string | null; nodeId: number; host: string; port: number }
  ): Node | KafkaError {
    if (found.errorCode !== ErrorCode.NONE) return new KafkaError(found.errorCode, { message: found.errorMessage })
    if (found.nodeId < 0 || found.host === '') return new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    const node: Node = { id: found.nodeId, host: found.host, port: found.port, rack: null }
    this.#nodes.set(`${kind}:${key}`, node)
    // Above the limit the oldest entry is dropped and requested again when it is needed.
    if (this.#nodes.size > KEPT_MAX) {
      for (const oldest of this.#nodes.keys()) {
        if (this.#nodes.delete(oldest)) break
      }
    }
    return node
  }
}
