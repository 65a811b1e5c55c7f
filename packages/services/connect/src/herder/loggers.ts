// The levels of a worker's loggers, for its REST interface.

import type { LogLevel, World } from '@odradek/world'
import { RestError } from '../plugins.ts'

const LOGGERS_MAX = 1000
const NAME_LENGTH_MAX = 256

/** Loggers whose levels can be changed. Setting a level to undefined makes the logger inherit its parent's level. */
export interface LoggerLevels {
  levels(): ReadonlyMap<string, LogLevel | 'OFF'>
  setLevel(logger: string, level: LogLevel | 'OFF' | undefined): void
}

export interface LoggerLevel {
  readonly level: LogLevel | 'OFF'
  /** The time of the last change in ms; null when the level was never changed. */
  readonly last_modified: number | null
}

export class Loggers {
  readonly #world: World
  readonly #levels: LoggerLevels | undefined
  readonly #changes = new Map<string, LoggerLevel>()

  constructor(world: World, levels: LoggerLevels | undefined) {
    this.#world = world
    this.#levels = levels
  }

  all(): ReadonlyMap<string, LoggerLevel> {
    const known = [...(this.#levels?.levels() ?? [])].map(([name, level]): [string, LoggerLevel] => [
      name,
      { level, last_modified: null }
    ])
    return new Map([...known, ...this.#changes].sort(([a], [b]) => (a < b ? -1 : 1)))
  }

  /** Limits the number and length of logger names, so that requests cannot exhaust memory. */
  checkRoom(name: string): void {
    if (name.length > NAME_LENGTH_MAX || (this.#changes.size >= LOGGERS_MAX && !this.#changes.has(name)))
      throw new RestError(
        413,
        `A worker has levels for at most ${LOGGERS_MAX} loggers of ${NAME_LENGTH_MAX} characters`
      )
  }

  set(name: string, level: LogLevel | 'OFF'): void {
    this.#levels?.setLevel(name, level)
    this.#changes.set(name, { level, last_modified: this.#world.clock.now() })
  }
}
