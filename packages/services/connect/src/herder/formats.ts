// Decides whether a connector is new, so that corrected defaults never change the keys, columns or files of a connector
// that has already written some.
//
// The decision is made once per connector name, and is stored in the worker's offset store under a name that no source
// uses. It therefore survives a reset of the offsets and the deletion of the connector, and other workers ignore it.
// Tasks receive it as an entry of their settings.

import { errorText } from '@odradek/base'
import type { Connector } from '../connector.ts'
import { type CommittedFormats, parseCommittedFormats } from '../offsets/committed-formats.ts'
import type { SourceOffsets } from '../offsets/offset-store.ts'
import { listSinkCommits } from '../offsets/sink-offsets.ts'
import { RestError } from '../plugins.ts'
import { FORMATS_SETTING, NEW_CONNECTOR, type Settings } from '../settings.ts'
import { sinkNotesOwner } from '../worker/sink-notes.ts'
import type { TaskHost } from '../worker/task.ts'

type Host = Pick<TaskHost, 'world' | 'kafka' | 'worker'>

const PARTITION = { subject: 'formats' }
const EARLIER_FORMATS = '0.11'
const EARLIER: CommittedFormats = { formats: EARLIER_FORMATS }
const NEW: CommittedFormats = { formats: NEW_CONNECTOR[FORMATS_SETTING] }
const LOGGER = 'org.apache.kafka.connect.runtime.AbstractHerder'

const owner = (name: string): string => `odradek.formats:${name}`

export class ConnectorFormats {
  readonly #host: Host
  readonly #offsets: SourceOffsets

  constructor(host: Host, offsets: SourceOffsets) {
    this.#host = host
    this.#offsets = offsets
  }

  /** Returns the settings with the recorded formats. A connector without a record was created by an earlier worker. */
  async addTo(connector: Connector, settings: Settings): Promise<Settings> {
    if (!connector.isBuiltIn) return settings
    const isNew = (await this.#read(settings.name)) === NEW_CONNECTOR[FORMATS_SETTING]
    return isNew ? { ...NEW_CONNECTOR, ...settings } : settings
  }

  /**
   * Records the formats unless they are recorded already. Call it before a connector first runs, and before removing
   * the evidence that it has run. `settings` has its secrets resolved.
   */
  async record(connector: Connector | undefined, settings: Settings, { hasRun = false } = {}): Promise<void> {
    const { name } = settings
    if (!connector?.isBuiltIn || (await this.#read(name)) !== undefined) return

    // Expired offsets leave no trace, so only the user can know of such an earlier run.
    const isStatedEarlier = settings[FORMATS_SETTING] === EARLIER_FORMATS
    const { formats, notes = {} } = hasRun || isStatedEarlier ? EARLIER : await this.#findFormats(connector, settings)
    try {
      for (const [subject, offset] of Object.entries(notes))
        await this.#offsets.put(sinkNotesOwner(name), [{ partition: { subject }, offset }])
      await this.#offsets.put(owner(name), [{ partition: PARTITION, offset: { formats } }])
    } catch (error) {
      // A worker that runs only sinks may never have needed a working offset store.
      if (connector.type === 'source') throw error
      const message = `${name} uses the default formats of ${EARLIER_FORMATS}, because the worker's offset store is failing`
      this.#host.world.logger.log('WARN', LOGGER, `${message}: ${errorText(error)}`)
    }
  }

  async #read(name: string): Promise<unknown> {
    const find = () => this.#offsets.get(owner(name), PARTITION)?.formats
    if (find() === undefined) await this.#offsets.refresh()
    return find()
  }

  async #findFormats(connector: Connector, settings: Settings): Promise<CommittedFormats> {
    const { name } = settings
    if (connector.type === 'source') return this.#offsets.offsetEntries(name).length > 0 ? EARLIER : NEW
    const hasNotes = this.#offsets.offsetEntries(sinkNotesOwner(name)).length > 0

    const commits = await listSinkCommits(this.#host, settings).catch((error) => {
      if (hasNotes) return []
      const problem = `Cannot tell whether ${name} has run before, because its committed offsets cannot be read`
      throw new RestError(500, `${problem}: ${errorText(error)}`)
    })
    const [committed] = commits.flatMap(({ metadata }) => parseCommittedFormats(metadata) ?? [])
    return committed ?? (hasNotes || commits.length > 0 ? EARLIER : NEW)
  }
}
