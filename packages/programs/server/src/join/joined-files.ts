// The files that a joined node keeps in its metadata directory, so that it can start while the rest of the cluster is
// down. The start command writes joined.json. The running broker keeps inherited.json up to date.

import { errorText, METADATA_TOPIC, OdradekError } from '@odradek/base'
import {
  type BrokerConfig,
  createPins,
  type Inheritance,
  parseInheritance,
  type SettingTexts,
  settingScope
} from '@odradek/config'
import { INHERITED_FILE, JOINED_FILE } from '@odradek/storage'
import type { Disk } from '@odradek/world'

export interface Joined {
  readonly id: number
  /** The node has the controller role. */
  readonly isVoter: boolean
  /** The node has been a voter. If it is not one now, an operator has removed it. */
  readonly hadVote: boolean
  /** The quorum's addresses, and the rack and cores of a node that this one has replaced. */
  readonly properties: SettingTexts
  readonly inheritance: Inheritance
}

/** The id that `odradek start` gives the first node of a cluster. */
const FIRST_NODE_ID = 1

/** Undefined for a node that has not joined. */
export async function readJoined(
  disk: Disk,
  directory: string,
  { hasJoinOption = true } = {}
): Promise<Joined | undefined> {
  const path = `${directory}/${JOINED_FILE}`
  if (!(await disk.exists(path))) return undefined
  const stored = parseJoined(path, String(await disk.readFile(path)), hasJoinOption)
  // If the metadata log was cleared to recover from a lost quorum, the node must ask to become a voter again.
  const joined = { ...stored, hadVote: stored.hadVote && (await hasMetadataLog(disk, directory)) }

  try {
    const text = String(await disk.readFile(`${directory}/${INHERITED_FILE}`))
    return { ...joined, inheritance: parseInheritance(text) }
  } catch {
    // Fall back to the settings in joined.json. They have no epochs, so no records are deleted until they are
    // refreshed.
    return joined
  }
}

async function hasMetadataLog(disk: Disk, directory: string): Promise<boolean> {
  const folder = `${directory}/${METADATA_TOPIC}-0`
  return (await disk.exists(folder)) && (await disk.readdir(folder)).some((name) => name.endsWith('.log'))
}

/**
 * Release 0.4 wrote only `id`, `isVoter` and `properties`, and ignored the file when started without --join. The next
 * `writeJoined` stores the migrated form.
 */
function parseJoined(path: string, text: string, hasJoinOption: boolean): Joined {
  try {
    const { id, isVoter, properties, hadVote = isVoter, founders, pins } = JSON.parse(text)
    if (!Number.isInteger(id) || typeof isVoter !== 'boolean') throw new Error('the id or the role is missing')

    const { cluster = [], node = [] } = Object.groupBy(
      Object.entries<string>(properties),
      ([name]) => settingScope(name) ?? 'node'
    )
    const settings = Object.fromEntries(cluster)
    const usedBefore = hasJoinOption ? [settings] : [settings, {}]
    const inheritance =
      founders === undefined
        ? { settings, founders: [FIRST_NODE_ID], epochs: {}, pins: createPins(usedBefore) }
        : { settings, founders, epochs: {}, ...(pins && { pins }) }
    return { id, isVoter, hadVote, properties: Object.fromEntries(node), inheritance }
  } catch (error) {
    throw new OdradekError(
      'JOIN_REFUSED',
      `${path} is damaged (${errorText(error)}): remove it, and add --replace with the id of this node`
    )
  }
}

export async function writeJoined(disk: Disk, directory: string, { inheritance, ...joined }: Joined): Promise<void> {
  const { founders, pins } = inheritance
  const properties = { ...inheritance.settings, ...joined.properties }
  const text = JSON.stringify({ ...joined, founders, pins, properties }, undefined, 2)
  await disk.writeFileAtomic(`${directory}/${JOINED_FILE}`, Buffer.from(`${text}\n`))
}

/** The warning for a node that keeps settings from release 0.4. */
export function describePins({ inheritance }: BrokerConfig): string[] {
  if (inheritance?.pins === undefined) return []
  return [
    `This node does not inherit ${Object.keys(inheritance.pins).join(', ')}, but keeps what it had in release 0.4. ` +
      'Restart it with --join while the cluster runs, and it inherits each setting that is as safe in the cluster. ' +
      'To accept a less safe value, add --override NAME=VALUE to that one startup.'
  ]
}
