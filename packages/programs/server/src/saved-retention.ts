// `odradek start` remembers a node's retention and cleanup settings, so that a forgotten option deletes no record.
import { errorText, OdradekError } from '@odradek/base'
import { type BrokerConfig, findOmittedRetention, ownRetention, parseProperties } from '@odradek/config'
import { RETENTION_FILE } from '@odradek/storage'
import { nodeDisk } from '@odradek/world/node'

const pathOf = (config: BrokerConfig): string => `${config.metadataLogDir}/${RETENTION_FILE}`

/** Throws if the node would delete data because it lacks a setting of its last run. */
export async function checkRetention(config: BrokerConfig): Promise<void> {
  const path = pathOf(config)
  if (!(await nodeDisk.exists(path))) return

  const saved = Object.fromEntries(parseProperties(String(await nodeDisk.readFile(path))))
  const omitted = findOmittedRetention(saved, config)
  if (omitted.length === 0) return

  const options = (value: 'before' | 'now'): string => omitted.map((each) => `--override ${each[value]}`).join(' ')
  throw new OdradekError(
    'CONFIG_INVALID',
    `This startup omits a setting of the last one (saved in ${path}), and could delete data that was kept so far. ` +
      `To keep the data, add ${options('before')}. To accept the deletion, start once with ${options('now')}`
  )
}

/** Call this once the node runs, because a startup that fails must not replace the settings of a running node. */
export async function saveRetention(config: BrokerConfig): Promise<void> {
  const path = pathOf(config)
  const lines = Object.entries(ownRetention(config)).map(([name, text]) => `${name}=${text}\n`)
  try {
    if (lines.length > 0 || (await nodeDisk.exists(path)))
      await nodeDisk.writeFileAtomic(path, Buffer.from(lines.join('')))
  } catch (error) {
    // A node with a full disk must still run, so that retention can free space.
    console.error(`WARNING: the retention settings cannot be saved in ${path}: ${errorText(error)}`)
  }
}
