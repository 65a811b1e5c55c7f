// The worker's policy on which client settings a connector may override.

import { list, oneOf, type Settings } from '../settings.ts'

const POLICY = 'connector.client.config.override.policy'

export class OverridePolicy {
  readonly #name: string
  /** Undefined when all settings are allowed. */
  readonly #allowed: readonly string[] | undefined

  constructor(worker: Settings) {
    const given = (worker[POLICY] ?? 'All').trim()
    const short = given.replace(
      /^org\.apache\.kafka\.connect\.connector\.policy\.|ConnectorClientConfigOverridePolicy$/g,
      ''
    )
    const name = oneOf({ [POLICY]: short }, POLICY, ['All', 'None', 'Principal', 'Allowlist'])
    this.#name = name
    this.#allowed = {
      All: undefined,
      None: [],
      Principal: ['security.protocol', 'sasl.mechanism', 'sasl.jaas.config'],
      Allowlist: list(worker['connector.client.config.override.allowlist'])
    }[name]
  }

  /** Returns the errors for disallowed overrides, by setting. */
  validateOverrides(settings: Settings): Map<string, string[]> {
    const problems = new Map<string, string[]>()
    for (const setting of Object.keys(settings)) {
      const name = /^(?:producer|consumer|admin)\.override\.(.*)$/s.exec(setting)?.[1]
      if (name !== undefined && this.#allowed?.includes(name) === false)
        problems.set(setting, [
          `The '${this.#name}' policy does not allow '${name}' to be overridden in the connector configuration.`
        ])
    }
    return problems
  }
}
