// Collects the config topic changes since the herder's last tick.

import { isDeepStrictEqual } from 'node:util'
import type { ConfigChange, ConfigSnapshot, RestartRequest } from './config-state.ts'

export interface PendingChanges {
  /** Connectors with changed settings. */
  readonly connectors: ReadonlySet<string>
  /** Connectors with a changed target state. */
  readonly targets: ReadonlySet<string>
  /** Connectors with changed tasks. */
  readonly tasks: ReadonlySet<string>
  readonly restarts: readonly RestartRequest[]
  /** The group has to rebalance. */
  readonly needsRebalance: boolean
}

export class Changes {
  #connectors = new Set<string>()
  #targets = new Set<string>()
  #tasks = new Set<string>()
  #restarts = new Map<string, RestartRequest>()
  #needsRound = false

  /** `seen` is the state before the change. */
  add(change: ConfigChange, seen: ConfigSnapshot): void {
    switch (change.kind) {
      case 'connector':
        if (seen.connectors.has(change.connector)) this.#connectors.add(change.connector)
        else this.#needsRound = true
        break
      case 'removed':
        if (seen.connectors.has(change.connector)) this.#needsRound = true
        break
      case 'tasks':
        this.#tasks.add(change.connector)
        this.#needsRound = true
        break
      case 'rebuilt':
        this.#needsRound = true
        break
      case 'target':
        this.#targets.add(change.connector)
        break
      case 'restart': {
        const { request } = change
        const known = this.#restarts.get(request.connector)
        if (known === undefined || restartImpact(request) > restartImpact(known))
          this.#restarts.set(request.connector, request)
        break
      }
    }
  }

  get isEmpty(): boolean {
    const sets = [this.#connectors, this.#targets, this.#tasks, this.#restarts]
    return !this.#needsRound && sets.every(({ size }) => size === 0)
  }

  take(): PendingChanges {
    const taken = {
      connectors: this.#connectors,
      targets: this.#targets,
      tasks: this.#tasks,
      restarts: [...this.#restarts.values()],
      needsRebalance: this.#needsRound
    }
    this.#connectors = new Set()
    this.#targets = new Set()
    this.#tasks = new Set()
    this.#restarts = new Map()
    this.#needsRound = false
    return taken
  }
}

/** The changes that lead from one state to the state that replaces it. */
export function findChanges({ before, after }: Record<'before' | 'after', ConfigSnapshot>): ConfigChange[] {
  const changes: ConfigChange[] = [{ kind: 'rebuilt' }]
  for (const connector of new Set([...before.connectors.keys(), ...after.connectors.keys()])) {
    const differs = (read: (snapshot: ConfigSnapshot) => unknown): boolean =>
      !isDeepStrictEqual(read(before), read(after))
    if (!after.connectors.has(connector)) {
      changes.push({ kind: 'removed', connector })
      continue
    }
    if (differs(({ connectors }) => connectors.get(connector))) changes.push({ kind: 'connector', connector })
    if (differs((snapshot) => snapshot.targetState(connector))) changes.push({ kind: 'target', connector })
    if (differs((snapshot) => snapshot.taskConfigs(connector))) changes.push({ kind: 'tasks', connector })
  }
  return changes
}

/** Of several restart requests for a connector, the one that restarts the most wins. */
const restartImpact = ({ includeTasks, onlyFailed }: RestartRequest): number =>
  Number(includeTasks) + (onlyFailed ? 0 : 2)
