// Pure functions that determine the settings that a joined node inherits from its cluster.
//
// The founders are the brokers that formed the cluster before any node joined. While all founders are still members,
// the node follows their settings, and uses the safest value where they disagree. Otherwise a value can only become
// safer, so that no node can shorten retention by leaving. A less safe value then needs a dynamic setting, which
// overrides the inherited one.
import { INHERITED_SETTING, type Inheritance, parseInheritance, type SettingTexts } from './inheritance.ts'
import { safestSettings } from './safety.ts'
import { clusterSettingNames } from './scope.ts'

/** The static settings that a broker reports. */
export interface SettingsReport {
  readonly settings: SettingTexts
  /** Undefined unless the broker has joined. */
  readonly inheritance: Inheritance | undefined
}

/** Another registered node. */
export interface SettingsPeer {
  readonly id: number
  /** Undefined for a client, to which brokers do not show their epochs. */
  readonly epoch?: number
  /** Undefined when the broker has not responded. */
  readonly report?: SettingsReport | undefined
}

interface DescribedSetting<Source> {
  readonly synonyms: readonly { readonly name: string; readonly value: string | null; readonly source: Source }[]
}

/** Reads a DescribeConfigs response with synonyms, which include a static value even if a dynamic one overrides it. */
export function toSettingsReport<Source>(
  entries: Iterable<DescribedSetting<Source>>,
  staticSource: Source
): SettingsReport {
  const names = new Set(clusterSettingNames())
  const settings: Record<string, string> = {}
  let inheritance: Inheritance | undefined

  for (const { name, value, source } of [...entries].flatMap(({ synonyms }) => synonyms)) {
    if (source !== staticSource || value === null) continue
    if (name === INHERITED_SETTING) inheritance = parseInheritance(value)
    else if (names.has(name)) settings[name] = value
  }
  return { settings, inheritance }
}

/** The founders that a node follows: all of them, or none once one has left or has itself run with `--join`. */
function findFollowed(founders: readonly number[], peers: readonly SettingsPeer[]): readonly number[] {
  const remains = (founder: number): boolean => peers.some(({ id, report }) => id === founder && !report?.inheritance)
  return founders.every(remains) ? founders : []
}

/** The peers whose settings count. */
function chooseSources(founders: readonly number[], peers: readonly SettingsPeer[]): readonly SettingsPeer[] {
  const followed = findFollowed(founders, peers)
  return followed.length > 0 ? peers.filter(({ id }) => followed.includes(id)) : peers
}

/** True if no relevant broker has restarted, joined or left since its settings were read. */
export function isInheritanceCurrent({ founders, epochs }: Inheritance, peers: readonly SettingsPeer[]): boolean {
  const sources = chooseSources(founders, peers)
  return sources.length === Object.keys(epochs).length && sources.every(({ id, epoch }) => epochs[id] === epoch)
}

/**
 * Returns a node's next inheritance, and the brokers whose settings are still unknown. `previous` is undefined for a
 * node that is joining now, which needs a report from at least one peer. `peers` must be sorted by id.
 */
export function inherit(
  previous: Inheritance | undefined,
  peers: readonly SettingsPeer[]
): { readonly inheritance: Inheritance; readonly unknown: readonly number[] } {
  const copies = [previous, ...peers.map(({ report }) => report?.inheritance)].filter((copy) => copy !== undefined)

  // No broker becomes a founder later: one that is added with a file of defaults must not shorten every retention.
  const responding = peers.filter(({ report }) => report !== undefined).map(({ id }) => id)
  const founders = findFollowed(copies.at(0)?.founders ?? responding, peers)

  const reported: SettingTexts[] = []
  const epochs: Record<number, number> = {}
  const unknown: number[] = []
  for (const { id, epoch, report } of chooseSources(founders, peers)) {
    // For a broker that is down, use any inherited copy that was made since that broker last started.
    const known = report ?? copies.find((copy) => epoch !== undefined && copy.epochs[id] === epoch)
    if (known === undefined) {
      unknown.push(id)
      continue
    }
    reported.push(known.settings)
    if (epoch !== undefined) epochs[id] = epoch
  }

  // The first candidate gives the settings that have no safer direction.
  const haveFoundersSpoken = founders.length > 0 && unknown.length === 0
  const kept = copies.map(({ settings }) => settings)
  const everyValue = previous === undefined ? [...reported, ...kept] : [...kept, ...reported]

  // Neither deletion nor compaction is safer. A new node adopts the cleanup policy of the others if they agree.
  const isNew = previous === undefined && reported.length > 0
  const usual = isNew ? safestSettings(reported, kept.at(0)) : kept.at(0)
  const settings = safestSettings(haveFoundersSpoken ? reported : everyValue, usual)

  return { inheritance: { settings, founders, epochs, ...(previous?.pins && { pins: previous.pins }) }, unknown }
}
