// The rule by which a joined node finds the settings of its cluster. The functions are pure.
//
// The node follows the founders: the brokers that were the cluster before any node joined. Where they disagree, the
// safest value counts. When the last founder has left, no node speaks for the cluster. The node then keeps its
// settings, and takes from the others only values that are safer, or that one of them shares by the operator's wish.
import { INHERITED_SETTING, type Inheritance, overlay, parseInheritance, type SettingTexts } from './inheritance.ts'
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

/** The peers whose settings count. */
function chooseSources(founders: readonly number[], peers: readonly SettingsPeer[]): readonly SettingsPeer[] {
  const registered = peers.filter(({ id }) => founders.includes(id))
  return registered.length > 0 ? registered : peers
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
  const wasFounder = ({ id, report }: SettingsPeer) => copies.at(0)?.founders.includes(id) ?? report !== undefined
  const founders = peers.filter((peer) => wasFounder(peer) && !peer.report?.inheritance).map(({ id }) => id)

  const candidates: SettingTexts[] = []
  const epochs: Record<number, number> = {}
  const unknown: number[] = []
  for (const { id, epoch, report } of chooseSources(founders, peers)) {
    // For a broker that is down, any copy serves that was made since its last start.
    const known = report ?? copies.find((copy) => epoch !== undefined && copy.epochs[id] === epoch)
    if (known === undefined) {
      unknown.push(id)
      continue
    }
    candidates.push(known.settings)
    if (epoch !== undefined) epochs[id] = epoch
  }

  const haveFoundersSpoken = founders.length > 0 && unknown.length === 0
  const kept = previous ?? (candidates.length === 0 ? copies[0] : undefined)
  if (!haveFoundersSpoken && kept !== undefined) candidates.unshift(kept.settings)

  const safest = safestSettings(
    candidates,
    kept?.settings ?? (founders.length === 0 ? copies.at(0)?.settings : undefined)
  )
  const shared = previous?.shared
  const sharedByOthers = founders.length > 0 ? undefined : findShared(peers, copies)
  const sharing = founders.length > 0 ? [] : [...(shared ? [shared] : []), ...Object.values(sharedByOthers ?? {})]
  const settings = sharing.length === 0 ? safest : withShared(safest, sharing)

  const inheritance = {
    settings,
    founders,
    epochs,
    ...(shared && { shared }),
    ...(sharedByOthers && { sharedByOthers })
  }
  return { inheritance, unknown }
}

/**
 * What the peers share, if any does. For one that is down the copies tell, best one that was made since its last start.
 */
function findShared(peers: readonly SettingsPeer[], copies: readonly Inheritance[]): Inheritance['sharedByOthers'] {
  const sharedById: Record<number, SettingTexts> = {}

  for (const { id, epoch, report } of peers) {
    const current = copies.find((copy) => epoch !== undefined && copy.epochs[id] === epoch)
    const witness = current ?? copies.find((copy) => copy.sharedByOthers?.[id] !== undefined)
    const shared = report === undefined ? witness?.sharedByOthers?.[id] : report.inheritance?.shared
    if (shared !== undefined) sharedById[id] = shared
  }
  return Object.keys(sharedById).length > 0 ? sharedById : undefined
}

/**
 * The inheritance of a node that shared `before` and shares `now`. A value that it has taken out of its command gives
 * way to the default where that is safer, and the other nodes then take that over like any safer value.
 */
export function withdrawShared(
  inheritance: Inheritance,
  { before, now }: { readonly before: SettingTexts; readonly now: SettingTexts }
): Inheritance {
  if (inheritance.founders.length > 0) return inheritance

  const isWithdrawn = ([name, text]: [string, string]): boolean => before[name] === text && !(name in now)
  const remaining = Object.entries(inheritance.settings).filter((setting) => !isWithdrawn(setting))
  return { ...inheritance, settings: safestSettings([inheritance.settings, Object.fromEntries(remaining)]) }
}

/** Where several nodes share a setting, the safest of their values counts. */
function withShared(settings: SettingTexts, sharing: readonly SettingTexts[]): SettingTexts {
  const apply = (lower: SettingTexts, upper: SettingTexts): SettingTexts =>
    Object.fromEntries(overlay(lower, new Map(Object.entries(upper))))

  const withAll = sharing.reduce(apply, settings)
  return safestSettings(sharing.map((shared) => apply(withAll, shared)))
}
