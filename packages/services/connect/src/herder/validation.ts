// Validates a connector's settings, collecting all errors by setting.

import { runInNewContext } from 'node:vm'
import { errorText, hasReason } from '@odradek/base'
import { parseValue } from '@odradek/config'
import type { Connector, SettingsOrigin } from '../connector.ts'
import { commonFields, definitionFields, type Field, validateField } from '../definitions.ts'
import type { Definitions } from '../parts.ts'
import { ConfigError, caseless, list, type Settings, wholePattern, withPrefix } from '../settings.ts'
import { checkPartSettings, createPredicate, createStage, parseAliases } from '../worker/chain.ts'
import { CONVERTERS, type ConverterHost, checkConverter } from '../worker/converters.ts'
import { CLIENTS } from '../worker/task.ts'
import { checkTopicCreation } from '../worker/topic-creation.ts'
import { checkExactlyOnce } from './exactly-once-checks.ts'
import { SECRET } from './secrets.ts'

/** Each alias adds settings to the response and is compared with every other alias, so their number is limited. */
const ALIASES_MAX = 1000
/** Matches the transform and predicate settings whose values are compiled as patterns. */
const PATTERN = /(?:regex|pattern|format)$/
const PATTERN_CHARACTERS_MAX = 50_000
/** A pattern that takes longer to match one topic name would stall the worker. */
const MATCH_MS_MAX = 20
const MATCH_ATTEMPTS_MAX = 20

export class Validation {
  readonly fields: Field[] = []
  readonly errors = new Map<string, string[]>()
  readonly warnings: string[] = []
  readonly #settings: Settings

  constructor(connector: Connector, host: ConverterHost, settings: Settings, origin: SettingsOrigin) {
    const { worker } = host
    this.#settings = settings
    this.#add(commonFields(connector, worker))
    this.#add(definitionFields(connector.settings ?? {}))
    this.#check('errors.tolerance', () => caseless(settings, 'errors.tolerance', ['none', 'all'], 'none'))
    this.#checkParts(host, 'transforms', origin)
    this.#checkParts(host, 'predicates', origin)
    for (const setting of CONVERTERS)
      this.#check(setting, () => this.warnings.push(...checkConverter(host, settings, setting, origin)), `${setting}.`)
    for (const [setting, value] of Object.entries(settings)) {
      const [, kind, name] = /^(producer|consumer|admin)\.override\.(.*)$/s.exec(setting) ?? []
      const definition = CLIENTS[kind as keyof typeof CLIENTS]?.get(name)
      if (definition !== undefined) this.#check(setting, () => parseValue(definition, value), `${kind}.override.`)
    }
    if (connector.type === 'sink') {
      this.#check('topics', () => checkTopics(settings))
      this.#check('name', () => checkGroup(worker, settings))
    } else {
      for (const [setting, check] of checkExactlyOnce(connector, settings, worker)) this.#check(setting, check)
      this.#check('topic.creation.groups', () => checkTopicCreation(settings))
    }
    this.#check('name', () => connector.check?.(settings, origin))
  }

  /** Adds a definition for an undefined setting, so that forms can show its error. */
  report(setting: string, message: string): void {
    if (!this.errors.has(setting))
      this.#add(definitionFields({ [setting]: { type: SECRET.test(setting) ? 'PASSWORD' : 'STRING' } }))
    this.errors.get(setting)?.push(message)
  }

  #add(fields: readonly Field[]): void {
    for (const field of fields) {
      const { name } = field.info
      this.fields.push(field)
      this.errors.set(name, validateField(field, this.#settings[name]))
    }
  }

  /**
   * Runs `check`, and attributes its error to the setting that the error identifies, or otherwise to `setting`.
   * Plug-ins identify their settings without `prefix`.
   */
  #check(setting: string, check: () => void, prefix = ''): void {
    try {
      check()
    } catch (error) {
      const message = errorText(error)
      const named = findSetting(error)
      const whole = named === undefined || named === setting || named.startsWith(prefix) ? named : prefix + named
      // The check of the setting's type may have found the same error.
      if (whole === undefined || !this.errors.get(whole)?.length) this.report(whole ?? setting, message)
    }
  }

  #checkParts(host: ConverterHost, setting: 'transforms' | 'predicates', origin: SettingsOrigin): void {
    const all = Object.entries(this.#settings).filter(([name]) => name.startsWith(`${setting}.`))
    const aliases = new Set(list(this.#settings[setting]))
    const characters = all.reduce((sum, [name, value]) => sum + (PATTERN.test(name) ? value.length : 0), 0)
    if (aliases.size > ALIASES_MAX || characters > PATTERN_CHARACTERS_MAX) {
      this.report(
        setting,
        `A connector has at most ${ALIASES_MAX} ${setting}, with ${PATTERN_CHARACTERS_MAX} characters of patterns`
      )
      return
    }
    this.#check(setting, () => parseAliases(this.#settings, setting))
    const isTransform = setting === 'transforms'
    const workerSettingNames = ['type', ...(isTransform ? Object.keys(CONDITION) : [])]
    for (const alias of aliases) {
      const prefix = `${setting}.${alias}.`
      const own = all.filter(([name]) => name.startsWith(prefix))
      const settings: Settings = { predicates: this.#settings.predicates ?? '', ...Object.fromEntries(own) }
      const part = host.plugins.findPart(isTransform ? 'transformation' : 'predicate', settings[`${prefix}type`] ?? '')
      const definitions: Definitions = {
        type: { required: true, doc: 'The class.' },
        ...(isTransform && CONDITION),
        ...part?.settings
      }
      const group = `${isTransform ? 'Transforms' : 'Predicates'}: ${alias}`
      this.#add(definitionFields(definitions, { prefix, group }))
      this.#check(`${prefix}type`, () => (isTransform ? createStage : createPredicate)(host, settings, alias), prefix)
      // Exclude the settings of other aliases that start with this alias and a dot.
      const longer = [...aliases].filter((other) => other.startsWith(`${alias}.`)).map((other) => `${other}.`)
      const names = Object.keys(withPrefix(settings, prefix)).filter(
        (name) => !workerSettingNames.includes(name) && !longer.some((other) => `${alias}.${name}`.startsWith(other))
      )
      if (part !== undefined)
        this.#check(`${prefix}type`, () =>
          this.warnings.push(...checkPartSettings(part, { prefix, given: names, ...origin }))
        )
    }
  }
}

const CONDITION: Definitions = {
  predicate: { doc: 'The name of a predicate that selects the records to transform.' },
  negate: { type: 'BOOLEAN', default: 'false', doc: 'Whether the other records are transformed instead.' }
}

function checkTopics(settings: Settings): void {
  const hasTopics = list(settings.topics).length > 0
  const hasPattern = (settings['topics.regex'] ?? '').trim() !== ''
  const queue = settings['errors.deadletterqueue.topic.name']?.trim() ?? ''
  const isRead = hasPattern
    ? matchesQuickly(wholePattern(settings, 'topics.regex'), queue)
    : list(settings.topics).includes(queue)
  if (isRead && queue !== '')
    throw new ConfigError(`The connector would read its own dead letter queue ${queue}; choose another name for it`)
  if (hasTopics !== hasPattern) return
  throw new ConfigError(
    hasTopics
      ? 'topics and topics.regex are mutually exclusive. Remove one of them.'
      : 'Must configure one of topics or topics.regex'
  )
}

function matchesQuickly(pattern: RegExp, queue: string): boolean {
  if (queue === '') return false
  // On a busy machine, the timeout can fire before the match starts or after it has finished.
  const match: { pattern: RegExp; queue: string; begun: number; result?: boolean } = { pattern, queue, begun: 0 }
  for (let attempt = 0; attempt < MATCH_ATTEMPTS_MAX && match.begun < 3; attempt++) {
    try {
      runInNewContext('begun++; result = pattern.test(queue)', match, { timeout: MATCH_MS_MAX })
    } catch {}
    if (match.result !== undefined) return match.result
  }
  throw new ConfigError('topics.regex backtracks too long on the name of the dead letter queue; simplify it')
}

/** A sink's consumer group must differ from the workers' group. */
function checkGroup(worker: Settings, settings: Settings): void {
  const workers = worker['group.id']
  if (workers === undefined) return
  const own = settings['consumer.override.group.id']
  if (own === workers) throw new ConfigError(`Consumer group ${own} conflicts with Connect worker group ${workers}`)
  if (own === undefined && `connect-${settings.name}` === workers)
    throw new ConfigError(
      `Consumer group for sink connector named ${settings.name} conflicts with Connect worker group ${workers}`
    )
}

function findSetting(error: unknown): string | undefined {
  if (hasReason(error, 'SETTING_INVALID') || hasReason(error, 'SETTING_MISSING')) return error.details.setting

  // Foreign text: a user's plug-in may throw an error in the words of Java's ConfigException, without a reason.
  return /^(?:Invalid value .*?for configuration |Missing required configuration ")([\w.-]+)/s.exec(
    errorText(error)
  )?.[1]
}
