// Validates the settings of a connector, and resolves the secrets that they refer to.

import type { World } from '@odradek/world'
import type { Connector, SettingsOrigin } from '../connector.ts'
import { type CheckedSettings, isOfType, recommendedValues } from '../definitions.ts'
import { RestError } from '../plugins.ts'
import type { Settings } from '../settings.ts'
import { stackTrace } from '../worker/failures.ts'
import { foreignClientSettings } from '../worker/task.ts'
import { checkWorkerValues } from '../worker-settings.ts'
import type { WorkerOptions } from './herder.ts'
import { OverridePolicy } from './override-policy.ts'
import { createConcealer, hidePasswords, SECRET } from './secrets.ts'
import { Validation } from './validation.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.AbstractHerder'
const WARNINGS_MAX = 20

type Options = Pick<WorkerOptions, 'world' | 'worker' | 'plugins' | 'resolve'>

export class SettingsChecks {
  readonly #options: Options
  readonly #policy: OverridePolicy

  constructor(options: Options) {
    this.#options = options
    this.#policy = new OverridePolicy(options.worker)
    checkWorkerValues(options.worker)
    this.#warnOfUnknownClientSettings(options.worker)
  }

  /** Replaces the secrets in a string with their config provider references, so that the string is safe to show. */
  conceal(settings: Settings, text: string): string {
    return this.#secretMasker(settings)(text)
  }

  /** Returns a World and a function that redact a connector's secrets from its tasks' logs and dead letters. */
  redactingContext(settings: Settings): { world: World; conceal: (text: string) => string } {
    const { world } = this.#options
    const conceal = this.#secretMasker(settings)
    const shown = (error: unknown): unknown => {
      const trace = stackTrace(error)
      return conceal(trace) === trace ? error : Object.assign(new Error(conceal(trace)), { stack: conceal(trace) })
    }
    const logger: World['logger'] = {
      isEnabled: (level, name) => world.logger.isEnabled(level, name),
      log: (level, name, message, error) =>
        world.logger.log(level, name, conceal(message), error === undefined ? error : shown(error))
    }
    return { world: { ...world, logger }, conceal }
  }

  #secretMasker(settings: Settings): (text: string) => string {
    return createConcealer(settings, (given) => this.resolved(given))
  }

  resolved(settings: Settings): Settings {
    try {
      return this.#options.resolve?.(settings) ?? settings
    } catch (error) {
      throw new RestError(400, (error as Error).message)
    }
  }

  /**
   * Returns all validation errors, grouped by setting. Values are shown as given, with secret references unresolved.
   */
  check(connector: Connector, name: string, settings: Settings): CheckedSettings {
    return this.#validate(connector, name, settings, {}).checked
  }

  #validate(connector: Connector, name: string, settings: Settings, origin: SettingsOrigin) {
    const resolved = this.resolved(settings)
    const conceal = this.#secretMasker(settings)
    const validation = new Validation(connector, this.#options, resolved, origin)
    for (const [setting, [message]] of this.#policy.validateOverrides(settings)) validation.report(setting, message)
    const configs = validation.fields.map((field) => {
      const { info } = field
      const given = resolved[info.name]
      const value = given === undefined || isOfType(info, given) ? (settings[info.name] ?? info.default_value) : null
      return {
        definition: info,
        value: {
          name: info.name,
          value: info.type === 'PASSWORD' && value !== null ? '[hidden]' : value,
          recommended_values: recommendedValues(field),
          errors: (validation.errors.get(info.name) ?? []).map(conceal),
          visible: true
        }
      }
    })
    const groups = [...new Set(configs.flatMap(({ definition }) => definition.group ?? []))]
    const errorCount = configs.reduce((count, { value }) => count + value.errors.length, 0)
    return { checked: { name, error_count: errorCount, groups, configs }, warnings: validation.warnings }
  }

  /** Returns the connector if the settings are valid. Otherwise throws a RestError that lists all errors. */
  validated(settings: Settings, origin: SettingsOrigin = {}): Connector {
    const type = settings['connector.class']
    if (type === undefined) {
      const shown = Object.entries(settings).map(([name, value]) => `${name}=${SECRET.test(name) ? '[hidden]' : value}`)
      throw new RestError(400, hidePasswords({}, `Connector config {${shown.join(', ')}} contains no connector type`))
    }
    const connector = this.#options.plugins.get(type)
    const { checked, warnings } = this.#validate(connector, type, settings, origin)
    const errors = [...new Set(checked.configs.flatMap(({ value }) => value.errors))]
    for (const warning of warnings.slice(0, WARNINGS_MAX))
      this.#options.world.logger.log('WARN', LOGGER, `${settings.name}: ${warning}`)
    this.#warnOfUnknownClientSettings(settings)
    if (errors.length === 0) return connector
    const where =
      'You can also find the above list of errors at the endpoint `/connector-plugins/{connectorType}/config/validate`'
    throw new RestError(
      400,
      `Connector configuration is invalid and contains the following ${errors.length} error(s):\n${errors.join('\n')}\n${where}`
    )
  }

  #warnOfUnknownClientSettings(settings: Settings): void {
    const names = foreignClientSettings(settings)
    if (names.length > 0)
      this.#options.world.logger.log('WARN', LOGGER, `Ignoring unknown client settings: ${names.join(', ')}`)
  }
}
