// A client for the REST API of a Kafka Connect worker (Odradek or Apache Kafka).
import { errorText } from '@odradek/base'
import { type HttpRequest, sleep } from '@odradek/world'
import { Refusal } from '../refusal.ts'
import { withoutLogin, withoutSecrets } from '../secrets.ts'
import type { TaskClients } from '../tasks/task.ts'

type Configs = Readonly<Record<string, string>>

export interface Connector {
  readonly configs: Configs
  /** See `Worker.findPasswords`. */
  readonly passwords: ReadonlySet<string>
  /** As the worker reports it, in lower case: `running`, `paused`, `stopped`, `failed` or `unassigned`. */
  readonly state: string
  /** The failures of the connector and its tasks, each with the first line of its stack trace. */
  readonly failures: readonly string[]
  /** A task is running or paused. */
  readonly hasLiveTask: boolean
}

interface Status {
  readonly id?: number
  readonly state?: string
  readonly trace?: string
}

interface Validation {
  readonly configs: readonly { readonly value?: { readonly name: string; readonly errors?: readonly string[] } }[]
}

const TIMEOUT_MS = 60_000
const BODY_BYTES_MAX = 64 * 2 ** 20
/** A worker responds with 409 during a rebalance, and each new connector triggers a rebalance. */
const ATTEMPTS_MAX = 60
const PAUSE_MS = 500
/** Matches a setting that names a plugin. The group begins the names of that plugin's settings. */
const PLUGIN_SETTING = /^(?:connector\.class|(\w+\.converter)|((?:transforms|predicates)\..+)\.type)$/
/** Such a URL has the type PASSWORD only because it can contain one, which `isSecret` detects. */
const POSTGRES_URL = /^(jdbc:)?postgres(ql)?:/

export const connectorPath = (name: string, rest = ''): string => `/connectors/${encodeURIComponent(name)}${rest}`
const pluginPath = (name: string): string => `/connector-plugins/${encodeURIComponent(name)}`

export class Worker {
  readonly #url: string
  readonly #timeoutMs: number
  readonly #world: TaskClients['world']
  readonly #passwordsByPlugin = new Map<string, readonly string[]>()

  constructor(url: string, world: TaskClients['world'], timeoutMs = TIMEOUT_MS) {
    this.#timeoutMs = timeoutMs
    this.#url = url.replace(/\/$/, '')
    this.#world = world
  }

  /** Does not use `expand`, which would omit a connector that has no status yet. */
  async listNames(): Promise<string[]> {
    const names = await this.call('GET', '/connectors')
    if (Array.isArray(names)) return names
    throw this.#notConnect()
  }

  /** Undefined for a connector that does not exist. */
  async read(name: string): Promise<Connector | undefined> {
    const configs = (await this.call('GET', connectorPath(name, '/config')).catch(unlessMissing)) as Configs | undefined
    if (configs === undefined) return undefined

    const status = await this.call('GET', connectorPath(name, '/status')).catch(unlessMissing)
    const { connector = {}, tasks = [] } = (status ?? {}) as { connector?: Status; tasks?: readonly Status[] }
    const passwords = await this.findPasswords(configs)
    const failures = [connector, ...tasks]
      .filter(({ state }) => state === 'FAILED')
      .map(({ id, trace = 'no cause is given' }) => {
        const [cause] = withoutSecrets(trace, configs, passwords).split('\n')
        return `${id === undefined ? '' : `task ${id} of `}the connector ${name} has failed: ${cause}`
      })
    const hasLiveTask = tasks.some(({ state }) => state === 'RUNNING' || state === 'PAUSED')
    return { configs, passwords, state: connector.state?.toLowerCase() ?? 'unassigned', failures, hasLiveTask }
  }

  /** The names of the settings that the connector's plugins define with the type PASSWORD. */
  async findPasswords(configs: Configs): Promise<Set<string>> {
    const names: string[] = []
    for (const [setting, plugin] of Object.entries(configs)) {
      const match = PLUGIN_SETTING.exec(setting)
      if (match === null || plugin.trim() === '') continue

      const prefix = match[1] ?? match[2]
      for (const name of await this.#listPasswords(plugin.trim())) names.push(prefix ? `${prefix}.${name}` : name)
    }
    return new Set(names.filter((name) => !POSTGRES_URL.test(configs[name] ?? '')))
  }

  /** Empty for a plugin that is not installed, and before Kafka Connect 3.2. */
  async #listPasswords(plugin: string): Promise<readonly string[]> {
    const known = this.#passwordsByPlugin.get(plugin)
    if (known !== undefined) return known

    const response = await this.call('GET', `${pluginPath(plugin)}/config`).catch(unlessMissing)
    const definitions = (response ?? []) as readonly { readonly name: string; readonly type: string }[]
    const names = definitions.filter(({ type }) => type === 'PASSWORD').map(({ name }) => name)
    this.#passwordsByPlugin.set(plugin, names)
    return names
  }

  /** The tasks of a stopped connector are shut down in the next rebalance. */
  async waitForTasksToStop(name: string): Promise<void> {
    for (let attempt = 1; (await this.read(name))?.hasLiveTask; attempt++) {
      if (attempt === ATTEMPTS_MAX) throw new Refusal('TIMED_OUT', 'its tasks have not stopped')
      await sleep(this.#world, PAUSE_MS)
    }
  }

  /** The topics that the connector has used. Empty on a worker that does not track them. */
  async listActiveTopics(name: string): Promise<readonly string[]> {
    const response = await this.call('GET', connectorPath(name, '/topics')).catch((error) => {
      // Foreign text: Apache Kafka's Connect API returns 403 for this and for a missing permission.
      if (!/tracking is disabled/i.test(errorText(error))) unlessMissing(error)
    })
    return (response as Record<string, { topics?: string[] }> | undefined)?.[name]?.topics ?? []
  }

  /** The errors, each with the name of its setting. */
  async validate(configs: Configs): Promise<{ name: string; error: string }[]> {
    const path = `${pluginPath(configs['connector.class'])}/config/validate`
    const validation = (await this.call('PUT', path, configs)) as Validation
    const passwords = await this.findPasswords(configs)

    return validation.configs.flatMap(({ value }) =>
      (value?.errors ?? []).map((error) => ({
        name: value?.name ?? '',
        error: withoutSecrets(error, configs, passwords)
      }))
    )
  }

  /** Throws NOT_FOUND for status 404. */
  async call(
    method: HttpRequest['method'],
    path: string,
    configs?: Configs,
    body: unknown = configs
  ): Promise<unknown> {
    for (let attempt = 1; ; attempt++) {
      const { status, json } = await this.#request(method, path, body)
      if (status < 300) return json

      const message = withoutSecrets(
        String((json as { message?: string })?.message ?? `status ${status}`),
        configs ?? {},
        configs && (await this.findPasswords(configs))
      )
      // Foreign text: Apache Kafka's Connect API returns 409 for both a rebalance and a duplicate name.
      const isRebalancing = status === 409 && !/already exists/i.test(message)
      if (!isRebalancing || attempt === ATTEMPTS_MAX) {
        throw new Refusal(status === 404 ? 'NOT_FOUND' : status === 409 ? 'CONFLICT' : 'USAGE', message)
      }
      await sleep(this.#world, PAUSE_MS)
    }
  }

  async #request(method: HttpRequest['method'], path: string, body: unknown) {
    const response = await this.#world.network
      .request({
        url: this.#url + path,
        method,
        headers: { accept: 'application/json', 'content-type': 'application/json' },
        body: body === undefined ? undefined : JSON.stringify(body),
        timeoutMs: this.#timeoutMs,
        bodyBytesMax: BODY_BYTES_MAX
      })
      .catch((error) => {
        throw new Refusal(
          'TIMED_OUT',
          withoutLogin(`Kafka Connect does not respond at ${this.#url}: ${errorText(error)}`)
        )
      })

    try {
      const text = response.body.toString()
      return { status: response.status, json: text === '' ? undefined : (JSON.parse(text) as unknown) }
    } catch {
      throw this.#notConnect(` (status ${response.status})`)
    }
  }

  #notConnect(detail = ''): Refusal {
    return new Refusal('USAGE', `${withoutLogin(this.#url)} does not respond as Kafka Connect does${detail}`)
  }
}

export function unlessMissing(error: unknown): undefined {
  if (error instanceof Refusal && error.code === 'NOT_FOUND') return undefined
  throw error
}
