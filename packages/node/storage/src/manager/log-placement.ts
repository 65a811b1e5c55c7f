// Chooses the directory of a new log.

import { Lru, OdradekError } from '@odradek/base'
import { partitionName, type TopicPartition } from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'

const PREFERRED_PATHS_MAX = 20_000
const TOPIC_LENGTH_MAX = 249

export class LogPlacement {
  readonly #directories: () => readonly LogDirectory[]
  readonly #isCordoned: (path: string) => boolean
  /** The paths that were chosen for logs before their creation, by name. */
  readonly #preferredPaths = new Lru<string, string>(PREFERRED_PATHS_MAX)

  constructor(directories: () => readonly LogDirectory[], isCordoned: (path: string) => boolean = () => false) {
    this.#directories = directories
    this.#isCordoned = isCordoned
  }

  prefer({ topic, partition }: TopicPartition, path: string): void {
    if (topic.length <= TOPIC_LENGTH_MAX) this.#preferredPaths.set(partitionName(topic, partition), path)
  }

  /** Throws unless that directory accepts logs. */
  find(path: string): LogDirectory {
    const named = this.#directories().find((directory) => directory.path === path && directory.isWritable)
    if (named === undefined)
      throw new OdradekError('STORAGE_NO_DIRECTORY', `${path} is not a usable directory of log.dirs`)
    return named
  }

  /** The preferred directory of that log if it is usable, or else the one with the fewest logs. */
  choose(name: string): LogDirectory {
    const usable = this.#directories().filter(({ isWritable }) => isWritable)
    const open = usable.filter(({ path }) => !this.#isCordoned(path))

    const preferredPath = this.#preferredPaths.get(name)
    this.#preferredPaths.delete(name)
    const preferred = open.find(({ path }) => path === preferredPath)
    if (preferred !== undefined) return preferred

    // A cordoned directory is better than none, because the controller has assigned the replica already.
    const logCount = ({ logs, logsInMaking }: LogDirectory): number => logs.size + logsInMaking
    const [emptiest] = (open.length > 0 ? open : usable).sort((a, b) => logCount(a) - logCount(b))
    if (emptiest !== undefined) return emptiest

    const message = 'no directory of log.dirs accepts new logs: all are offline, full or hanging'
    throw new OdradekError('STORAGE_NO_DIRECTORY', message)
  }
}
