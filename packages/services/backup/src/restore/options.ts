// The options of a restore, and their form on the command line.
import { OdradekError } from '@odradek/base'
import type { Configs } from '../archive/manifest.ts'

export interface RestoreOptions {
  /** Default: the whole cluster. */
  readonly topics?: readonly string[]
  /** Restores the only topic as a copy with this name. */
  readonly newName?: string
  /** Later backups are ignored. */
  readonly backup?: number
  readonly asOfMs?: number
  /** Also restores saved records that may have been deleted by `asOfMs`. */
  readonly includesDeleted?: boolean
  /** Like `includesDeleted`, but only for these topics. */
  readonly undeletedTopics?: readonly string[]
  readonly replicationFactor?: number
  /** A topic that does not fit into the cluster gets one replica on each machine, and grows back when nodes join. */
  readonly allowsFewerReplicas?: boolean
  /** Topic settings that replace the saved ones. A name of the form `TOPIC:SETTING` applies only to that topic. */
  readonly configs?: Configs
  readonly skipsExisting?: boolean
  /** Adds the saved settings, ACLs and quotas even to a cluster that is in use. */
  readonly includesSettings?: boolean
  readonly skipsAcls?: boolean
  readonly skippedTopics?: readonly string[]
  readonly skippedGroups?: readonly string[]
  /** Accepts findings of severity `gap`. */
  readonly isPartial?: boolean
  readonly isDryRun?: boolean
  /** A local folder that caches the chunks of a slow location. Default: chunks are read twice. */
  readonly spoolFolder?: string
}

const FLAGS = {
  newName: '--as',
  allowsFewerReplicas: '--fewer-replicas',
  configs: '--config',
  skipsExisting: '--skip-existing',
  skipsAcls: '--skip-acls',
  skippedTopics: '--skip-topic',
  skippedGroups: '--skip-group',
  undeletedTopics: '--with-deleted-from',
  isPartial: '--partial'
} as const

/** Options that resolve a finding. */
export type Fix = Pick<RestoreOptions, keyof typeof FLAGS>

export function checkOptions(options: RestoreOptions): void {
  const { topics, newName, asOfMs, includesDeleted, undeletedTopics, includesSettings } = options
  if (newName !== undefined && topics?.length !== 1) throw new OdradekError('USAGE', '--as needs exactly one --topic.')
  if (includesDeleted && asOfMs === undefined) throw new OdradekError('USAGE', '--with-deleted needs --as-of.')
  if (undeletedTopics?.length && asOfMs === undefined)
    throw new OdradekError('USAGE', '--with-deleted-from needs --as-of.')
  if (includesSettings && topics !== undefined) {
    throw new OdradekError('USAGE', '--with-settings cannot be combined with --topic.')
  }
}

/** Whether the topic, by its saved name, also gets the records that may have been deleted by `asOfMs`. */
export function restoresDeleted(
  { includesDeleted, undeletedTopics = [], newName }: RestoreOptions,
  savedName: string
): boolean {
  return includesDeleted === true || undeletedTopics.some((name) => name === savedName || name === newName)
}

/** Splits a name in `configs`. Neither topics nor settings have a colon in their names. */
export function parseScopedSetting(name: string): { topic: string | undefined; setting: string } {
  const colon = name.indexOf(':')
  return { topic: colon < 0 ? undefined : name.slice(0, colon), setting: name.slice(colon + 1) }
}

/** The settings that the options give to one topic, by its saved name: to it alone, and together with those for all. */
export function findChosenConfigs({ configs = {}, newName }: RestoreOptions, savedName: string) {
  const [shared, scoped]: Record<string, string>[] = [{}, {}]
  for (const [name, value] of Object.entries(configs)) {
    const { topic, setting } = parseScopedSetting(name)
    if (topic === undefined) shared[setting] = value
    else if (topic === savedName || topic === newName) scoped[setting] = value
  }
  return { scoped, all: { ...shared, ...scoped } }
}

/** Rejects a setting for a topic that is not part of the restore, because its name is probably misspelled. */
export function checkScopedConfigs(options: RestoreOptions, savedNames: readonly string[]): void {
  const known = new Set([...savedNames, ...(options.topics ?? []), ...(options.skippedTopics ?? []), options.newName])
  for (const name of Object.keys(options.configs ?? {})) {
    const { topic } = parseScopedSetting(name)
    if (topic !== undefined && !known.has(topic))
      throw new OdradekError('USAGE', `--config ${name} is for the topic "${topic}", which this restore does not have.`)
  }
}

/** Has the same effect as appending `toArguments(fix)` to the command. */
export function applyFix(options: RestoreOptions, fix: Fix): RestoreOptions {
  const join = (list: 'skippedTopics' | 'skippedGroups' | 'undeletedTopics') => [
    ...new Set([options[list] ?? [], fix[list] ?? []].flat())
  ]
  const configs = { ...options.configs, ...fix.configs }
  return {
    ...options,
    ...fix,
    configs,
    skippedTopics: join('skippedTopics'),
    skippedGroups: join('skippedGroups'),
    undeletedTopics: join('undeletedTopics')
  }
}

export function toArguments(fix: Fix): string[] {
  const values = { ...fix, configs: Object.entries(fix.configs ?? {}).map((entry) => entry.join('=')) }

  return Object.entries(FLAGS).flatMap(([option, flag]) =>
    [values[option as keyof Fix] || []].flat().flatMap((value) => {
      if (value === true) return flag
      return String(value).startsWith('-') ? `${flag}=${value}` : [flag, String(value)]
    })
  )
}
