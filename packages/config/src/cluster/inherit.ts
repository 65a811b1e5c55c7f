// The rule by which a joined node finds the settings of its cluster. The functions are pure.
//
// The node follows the founders, the brokers that were the cluster before any node joined, as long as all of them
// belong to it. Where they disagree, the safest value counts. Otherwise a value only ever gets safer, so that no node
// can shorten a retention by leaving. The way down is then a dynamic setting, which hides the inherited one.
import { applyPins, INHERITED_SETTING, type Inheritance, parseInheritance, type SettingTexts } from './inheritance.ts'
import { safestSettings } from './safety.ts'
import { clusterSettingNames } from './scope.ts'

/** What a broker says about its static settings. */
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

/** Reads a response to DescribeConfigs with synonyms, which show a static value also under a dynamic one. */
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

/** Whether no broker whose settings count has restarted, come or left since they were read. */
export function isInheritanceCurrent({ founders, epochs }: Inheritance, peers: readonly SettingsPeer[]): boolean {
  const sources = chooseSources(founders, peers)
  return sources.length === Object.keys(epochs).length && sources.every(({ id, epoch }) => epochs[id] === epoch)
}

/**
 * The next inheritance of a node, and the brokers whose settings it would still have to know. `previous` is undefined
 * for a node that joins now, which needs the report of at least one peer. `peers` are sorted by id.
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
    // For a broker that is down, any copy serves that was made since its last start.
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
  // Without founders the safest value of any node spreads, and a pinned one must not give way to a less safe one.
  if (previous?.pins && founders.length === 0) kept.unshift(applyPins(previous))
  const everyValue = previous === undefined ? [...reported, ...kept] : [...kept, ...reported]

  // Neither deletion nor compaction is safer. A new node takes the one that the others all use, if they agree.
  const isNew = previous === undefined && reported.length > 0
  const usual = isNew ? safestSettings(reported, kept.at(0)) : kept.at(0)
  const settings = safestSettings(haveFoundersSpoken ? reported : everyValue, usual)

  return { inheritance: { settings, founders, epochs, ...(previous?.pins && { pins: previous.pins }) }, unknown }
}
