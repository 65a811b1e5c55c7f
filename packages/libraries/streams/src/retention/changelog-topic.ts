// The current duties for one changelog, which all tasks of an instance share. They are decided again whenever the
// topic's settings have been read or a refusal has changed. A warning is logged when it first applies.
import type { Admin, ConfigEntry } from '@odradek/client'
import type { World } from '@odradek/world'
import type { TopicConfigs } from './changelog-policy.ts'
import {
  type ChangelogDuties,
  type CurrentSettings,
  type DeclaredChangelog,
  decideDuties,
  type Refusals
} from './duties.ts'

interface TopicHost {
  readonly admin: Admin
  readonly world: World
}

const REFRESH_MS = 60_000
/** Brokers log each denied request. */
const DENIED_REFRESH_MS = 3_600_000

/** Never rejects. `filter` selects the entries. */
export async function readSettings(
  admin: Admin,
  topic: string,
  filter: (entry: ConfigEntry) => boolean = () => true
): Promise<CurrentSettings> {
  try {
    const { values, errors } = await admin.describeConfigs([{ type: 'TOPIC', name: topic }]).outcomes()
    const [found] = values.values()
    if (found !== undefined) return toConfigs([...found.entries.values()].filter(filter))
    return errors.values().some(({ code }) => code.endsWith('AUTHORIZATION_FAILED')) ? 'denied' : 'unknown'
  } catch {
    return 'unknown'
  }
}

function toConfigs(entries: readonly ConfigEntry[]): TopicConfigs {
  return Object.fromEntries(entries.map(({ name, value }) => [name, value ?? undefined]))
}

export class ChangelogTopic {
  readonly #host: TopicHost
  readonly #declared: DeclaredChangelog
  #settings: CurrentSettings = 'unknown'
  #refused: Refusals = {}
  #readAtMs = Number.NEGATIVE_INFINITY
  #isReading = false
  #duties: ChangelogDuties | undefined

  constructor(host: TopicHost, declared: DeclaredChangelog) {
    this.#host = host
    this.#declared = declared
  }

  /** Undefined while the settings are being read, so that nothing is done on outdated settings. */
  get duties(): ChangelogDuties | undefined {
    return this.#isReading ? undefined : this.#duties
  }

  refreshIfOld(): void {
    const ageMs = Math.abs(this.#host.world.clock.now() - this.#readAtMs)
    if (ageMs >= (this.#settings === 'denied' ? DENIED_REFRESH_MS : REFRESH_MS)) this.refresh()
  }

  /** Reads the settings in the background. */
  refresh(): void {
    if (this.#isReading) return
    this.#isReading = true
    void readSettings(this.#host.admin, this.#declared.topic).then((settings) => {
      this.#isReading = false
      this.#readAtMs = this.#host.world.clock.now()
      this.#settings = settings
      this.#decide()
    })
  }

  /** An undefined value clears an earlier refusal. */
  record(refusals: Refusals): void {
    this.#refused = { ...this.#refused, ...refusals }
    this.#decide()
  }

  #decide(): void {
    const before = this.#duties?.warning
    this.#duties = decideDuties(this.#declared, this.#settings, this.#refused)
    const { warning } = this.#duties
    if (warning !== undefined && warning !== before) this.#host.world.logger.log('WARN', 'odradek.streams', warning)
  }
}
