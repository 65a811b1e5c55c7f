// `odradek start` remembers that a node ran with ACLs, so that a forgotten --secure or --config does not open its data.
import { errorText, METADATA_TOPIC, OdradekError } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { SECURED_FILE } from '@odradek/storage'
import { nodeDisk } from '@odradek/world/node'

const pathOf = (config: BrokerConfig): string => `${config.metadataLogDir}/${SECURED_FILE}`
const hasAcls = (config: BrokerConfig): boolean => Boolean(config.get('authorizer.class.name'))

async function wasSecured(config: BrokerConfig): Promise<boolean> {
  const path = pathOf(config)
  if (await nodeDisk.exists(path)) return String(await nodeDisk.readFile(path)).trim() !== 'false'

  // Releases before 0.12 left only the credentials of --secure, beside the data.
  const data = config.metadataLogDir
  return (await nodeDisk.exists(`${data}-secure/admin.properties`)) && nodeDisk.exists(`${data}/${METADATA_TOPIC}-0`)
}

/** Throws if the node would serve secured data without ACLs. */
export async function checkSecurity(config: BrokerConfig): Promise<void> {
  if (hasAcls(config) || !(await wasSecured(config))) return

  throw new OdradekError(
    'CONFIG_INVALID',
    `${config.metadataLogDir} was secured, but this startup has no ACLs, so anyone who can connect could read and delete its data. ` +
      'Add --secure, or the --config that secured it. To open the data on purpose, start once with --insecure'
  )
}

/** Call this once the node runs, because a startup that fails must not change the state of a running node. */
export async function saveSecurity(config: BrokerConfig): Promise<void> {
  const path = pathOf(config)
  try {
    if (hasAcls(config) || (await wasSecured(config)))
      await nodeDisk.writeFileAtomic(path, Buffer.from(`${hasAcls(config)}\n`))
  } catch (error) {
    // A node with a full disk must still run, so that retention can free space.
    console.error(`WARNING: ${path} cannot be saved: ${errorText(error)}`)
  }
}
