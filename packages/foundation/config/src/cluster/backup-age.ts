// When a backup is overdue, for the doctor and the brokers' metrics.
const DAY_MS = 86_400_000

/** The limit unless odradek.backup.max.age.ms is set. While the interval is unknown (0), it allows a weekly schedule. */
export function defaultBackupAgeMsMax(intervalMs: number): number {
  return intervalMs > 0 ? Math.max(2 * DAY_MS, 2 * intervalMs) : 8 * DAY_MS
}
