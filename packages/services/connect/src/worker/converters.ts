// Creates a task's converters from the connector's settings, falling back to the worker's settings.

import { closest } from '@odradek/base'
import type { Connector, SettingsOrigin, Sink } from '../connector.ts'
import type { Converter, RecordConverter } from '../converters/converter.ts'
import type { Part } from '../parts.ts'
import { ConfigError, required, type Settings, withPrefix } from '../settings.ts'
import { type PartHost, partContext, unknownSettings } from './chain.ts'
import { converterDefaults } from './exact-values.ts'

export const CONVERTERS = ['key.converter', 'value.converter', 'header.converter'] as const
type ConverterSetting = (typeof CONVERTERS)[number]

export interface Named<T> {
  /** The full name of the class, for logs and the headers of dead letters. */
  readonly type: string
  readonly converter: T
}

export interface ConverterSet {
  readonly key: Named<RecordConverter>
  readonly value: Named<RecordConverter>
  readonly header: Named<Converter>
}

export type ConverterHost = PartHost & { readonly worker: Settings }

/** Limits the cost of comparing each unknown name with all known names. */
const SETTINGS_MAX = 200
/** Settings that configs often pass to every converter, or leave behind from a previous converter. */
const SHARED_CONVERTER_SETTINGS =
  /^(?:schemas\.enable|converter\.(?:type|encoding)|plugin\.version|(?:schema\.registry|basic\.auth|apicurio)\..*)$/s

export function taskConverters(
  host: ConverterHost,
  settings: Settings,
  connector?: Connector,
  { takesMicroseconds }: Pick<Sink, 'takesMicroseconds'> = {}
): ConverterSet {
  const keepsValues = connector?.type === 'sink'
  const [key, value, header] = CONVERTERS.map((setting) => {
    const { part, own } = findConverter(host, settings, setting)
    const isKey = setting === 'key.converter'
    const defaults =
      connector &&
      setting !== 'header.converter' &&
      converterDefaults(connector, settings, { isKey, takesMicroseconds })
    const keepsEveryDigit = keepsValues && !isKey && connector.writesText === true
    const context = { ...partContext(host), isKey, keepsValues, keepsEveryDigit, ...defaults }
    return { type: part.name, converter: part.create(own, context) }
  })
  return { key, value, header: header as Named<Converter> }
}

/**
 * Throws a ConfigError for an unknown class, or an invalid or unknown setting. For Apache Kafka's converters, an
 * unknown setting in the worker's file or in a stored connector is only returned as a warning, because it may have
 * worked before.
 */
export function checkConverter(
  host: ConverterHost,
  connector: Settings,
  setting: ConverterSetting,
  { isStored = false }: SettingsOrigin = {}
): string[] {
  const { part, own } = findConverter(host, connector, setting)
  part.create(own, { ...partContext(host), isKey: setting === 'key.converter' })
  const isWorkerDefault = connector[setting] === undefined
  const mayHaveRun = (isStored || isWorkerDefault) && part.name.startsWith('org.apache.kafka.')
  const warnings = findUnknownSettings(host, part, own, `${setting}.`)
  if (warnings.length > 0 && !mayHaveRun) throw new ConfigError(warnings[0])
  const [ignored] = isWorkerDefault ? Object.keys(withPrefix(connector, `${setting}.`)) : []
  if (ignored === undefined) return warnings
  return [...warnings, `${setting}.${ignored} has no effect, because the connector does not set ${setting}`]
}

/**
 * Finds unknown settings. A setting of a different converter is ignored as in Java, even if it is misspelled, unless it
 * resembles a setting of this converter.
 */
function findUnknownSettings(
  host: ConverterHost,
  part: Part<RecordConverter>,
  own: Settings,
  prefix: string
): string[] {
  const inner = part.delegates?.(own) ?? []
  const delegateProblems = inner.flatMap(({ type, prefix: start }) =>
    findUnknownSettings(
      host,
      host.plugins.part('converter', type, prefix + start),
      withPrefix(own, start),
      prefix + start
    )
  )
  const given = Object.keys(own).filter(
    (name) => !SHARED_CONVERTER_SETTINGS.test(name) && !inner.some(({ prefix: start }) => name.startsWith(start))
  )
  const allConverterSettings = host.plugins.parts.converter.flatMap(({ settings = {} }) => Object.keys(settings))
  const mistakes = unknownSettings(part, prefix, given.slice(0, SETTINGS_MAX)).filter(
    ({ setting, meant }) =>
      !allConverterSettings.includes(setting) &&
      (meant !== undefined || closest(setting.slice(0, 100), allConverterSettings) === undefined)
  )
  return [...mistakes.map(({ message }) => message), ...delegateProblems]
}

function findConverter(
  { plugins, worker }: ConverterHost,
  connector: Settings,
  setting: ConverterSetting
): { part: Part<RecordConverter>; own: Settings } {
  const settings = connector[setting] === undefined ? worker : connector
  const name = required({ 'header.converter': 'SimpleHeaderConverter', ...settings }, setting)
  const part = plugins.part(setting === 'header.converter' ? 'header_converter' : 'converter', name, setting)
  return { part, own: withPrefix(settings, `${setting}.`) }
}

/**
 * Calls `next` synchronously unless `result` is a promise, because a promise per record would cost more than converting
 * the record.
 */
export function andThen<T, R>(result: T | Promise<T>, next: (value: T) => R | Promise<R>): R | Promise<R> {
  return result instanceof Promise ? result.then(next) : next(result)
}
