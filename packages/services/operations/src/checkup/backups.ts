// Reports the age of the last good backup, warns when it is too old, and finds held backups and unfinished restores.

import { counted } from '@odradek/base'
import { defaultBackupAgeMsMax } from '@odradek/config'
import { CommandSetting, isRestoreMark } from '@odradek/protocol'
import type { Clients } from '../cluster/clients.ts'
import { HELD_BACKUPS_SETTING, LAST_BACKUP_SETTING } from '../cluster/last-backup.ts'
import { createFinding, type Finding, listed } from './finding.ts'

const AGE_SETTING = 'odradek.backup.max.age.ms'
const HOUR_MS = 3_600_000

function ageText(ageMs: number): string {
  if (ageMs < 2 * HOUR_MS) return counted(Math.floor(ageMs / 60_000), 'minute')
  const hours = Math.floor(ageMs / HOUR_MS)
  return hours < 72 ? counted(hours, 'hour') : counted(Math.floor(hours / 24), 'day')
}

/** `brokerName` is a broker id, or empty for the cluster-wide defaults. */
async function readBackupAge({ admin, world }: Clients, brokerName: string) {
  const names = [LAST_BACKUP_SETTING, CommandSetting.BACKUP_INTERVAL, AGE_SETTING]
  const [{ entries }] = (await admin.describeConfigs([{ type: 'BROKER', name: brokerName }], { names })).values()
  const lastMs = Number(entries.get(LAST_BACKUP_SETTING)?.value ?? 0)
  const limit = entries.get(AGE_SETTING)?.value
  return {
    ageMs: lastMs > 0 ? Math.max(0, world.clock.now() - lastMs) : undefined,
    intervalMs: Number(entries.get(CommandSetting.BACKUP_INTERVAL)?.value ?? 0),
    limitMs: limit ? Number(limit) : undefined
  }
}

const describeAge = (ageMs: number): string => `The last good backup is ${ageText(ageMs)} old`

/** Undefined if the cluster has no recorded backup. */
export async function describeLastBackup(clients: Clients): Promise<string | undefined> {
  const { ageMs } = await readBackupAge(clients, '')
  return ageMs === undefined ? undefined : describeAge(ageMs)
}

/** A cluster without any backup has a finding only if the operator has set the age limit. */
export async function backupFindings(clients: Clients, reachable: readonly number[]): Promise<Finding[]> {
  if (reachable.length === 0) return []
  const { ageMs, intervalMs, limitMs } = await readBackupAge(clients, String(reachable[0]))
  const isOverdue = ageMs === undefined ? limitMs !== undefined : ageMs > (limitMs ?? defaultBackupAgeMsMax(intervalMs))
  if (!isOverdue || limitMs === -1) return []

  const what = ageMs === undefined ? 'The cluster has no record of a good backup' : describeAge(ageMs)
  const advice = `Run odradek backup LOCATION, and read what it reports. Partial backups and those with --topic do not count. ${AGE_SETTING} sets the limit, and -1 disables this warning.`
  return [{ check: 'backup-overdue', severity: 'warning', what, advice, examples: [] }]
}

export async function heldBackupFindings({ admin }: Clients): Promise<Finding[]> {
  const described = await admin.describeConfigs([{ type: 'BROKER', name: '' }], { names: [HELD_BACKUPS_SETTING] })
  const [{ entries }] = described.values()
  const names = entries.get(HELD_BACKUPS_SETTING)?.value?.match(/[^,]+/g) ?? []
  const numbers = names.map((name) => Number.parseInt(name, 10))

  const objects = names.map((name) => `backups/${name}.done`)
  return createFinding('backup-held', 'warning', objects, () => ({
    what: `The cluster may have lost records that backup ${listed(numbers)} still has`,
    advice:
      'List the topics with odradek backup LOCATION --list, and recover them with odradek restore LOCATION --backup NUMBER ' +
      `--topic NAME --as NEW. Then run odradek backup LOCATION --release ${numbers[0]}. The next backup clears this finding. ` +
      `If the location no longer exists, run: kafka-configs --alter --broker-defaults --delete-config ${HELD_BACKUPS_SETTING}`
  }))
}

export async function restoreFindings({ admin }: Clients, topics: Iterable<string>): Promise<Finding[]> {
  const resources = Array.from(new Set(topics), (name) => ({ type: 'TOPIC' as const, name }))
  const { values, errors } = await admin.describeConfigs(resources, { names: ['retention.ms'] }).outcomes()

  const marked = [...values.values()].filter(({ entries }) => isRestoreMark(Number(entries.get('retention.ms')?.value)))
  const failure = errors.values().find(({ code }) => code !== 'UNKNOWN_TOPIC_OR_PARTITION')
  if (marked.length === 0 && failure !== undefined) throw failure

  return createFinding('restore-unfinished', 'error', marked.map(({ name }) => name).sort(), () => ({
    what: `The restore of ${counted(marked.length, 'topic')} has not finished: records may be missing, and producers are rejected`,
    advice: 'If odradek restore is no longer running, repeat its command to resume it, or delete these topics.'
  }))
}
