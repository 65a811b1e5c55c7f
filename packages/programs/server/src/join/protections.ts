// A joined node inherits the cluster's audit log and read-only console. It stores them among its own properties, so
// that they also apply while the cluster is down, and so that an explicit setting takes precedence.
import { join } from 'node:path'
import { OdradekError } from '@odradek/base'
import type { SettingTexts } from '@odradek/config'
import type { Admission } from '@odradek/operations/tasks'
import type { Disk } from '@odradek/world'
import { logFolder } from '../server-log.ts'
import type { Joined } from './joined-files.ts'
import { explicitSetting, type JoinCommand } from './node-settings.ts'

const AUDIT_LOG = 'odradek.audit.log'
const READ_ONLY = 'odradek.console.read.only'

/** Returns the node's properties with the protections of the peer whose settings were read. */
export async function inheritProtections(
  command: JoinCommand,
  { id, properties, isNew }: Pick<Joined, 'id' | 'properties'> & { readonly isNew: boolean },
  { brokerSettings, inheritance }: Pick<Admission, 'brokerSettings' | 'inheritance'>
): Promise<SettingTexts> {
  const theirs = (name: string): string => brokerSettings.get(name)?.value?.trim() ?? ''
  const result = new Map(Object.entries(properties))

  // Any peer can add a protection. Only the first node can remove one, because another peer may have opted out.
  const isFirstNode = Number(theirs('node.id')) === Math.min(...inheritance.founders)
  if (theirs(READ_ONLY).toLowerCase() === 'true') result.set(READ_ONLY, 'true')
  else if (isFirstNode) result.delete(READ_ONLY)

  const path = theirs(AUDIT_LOG)
  if (path === '' && isFirstNode) result.delete(AUDIT_LOG)
  if (path !== '' && !result.has(AUDIT_LOG) && explicitSetting(command, AUDIT_LOG) === undefined)
    result.set(AUDIT_LOG, await chooseAuditLog(command.world.disk, { path, id, isNew }))

  for (const [name, text] of result) {
    if (text !== properties[name] && explicitSetting(command, name) === undefined)
      command.print(`This node inherits ${name}=${text}.`)
  }
  return Object.fromEntries(result)
}

async function chooseAuditLog(disk: Disk, { path, id, isNew }: { path: string; id: number; isNew: boolean }) {
  // An existing file may belong to another node on this machine, and two writers would break its hash chain.
  const own = (await disk.exists(path).catch(() => false)) ? `${path}-node-${id}` : path
  if (await canCreateBeside(disk, own)) return own

  // A member of the cluster should survive its restart, even if it lacks the folder.
  if (!isNew) {
    const fallback = join(logFolder(), `audit.log-node-${id}`)
    await disk.mkdir(logFolder()).catch(() => {})
    if (await canCreateBeside(disk, fallback)) return fallback
  }
  throw new OdradekError(
    'AUDIT_LOG_UNWRITABLE',
    `The cluster has an audit log, but this node cannot write ${own}: create its folder, or add --override ${AUDIT_LOG}=FILE`
  )
}

/** Leaves no file, so that a dry run changes nothing. */
async function canCreateBeside(disk: Disk, path: string): Promise<boolean> {
  try {
    await disk.writeFileAtomic(`${path}.probe`, Buffer.alloc(0))
    await disk.unlink(`${path}.probe`)
    return true
  } catch {
    return false
  }
}
