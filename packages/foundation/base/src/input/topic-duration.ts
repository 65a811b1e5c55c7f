/**
 * Reads a duration from a topic's settings, such as `retention.ms`. A negative value is infinite. Apache Kafka allows
 * it only for the retention, but other brokers also report it for settings such as `delete.retention.ms`.
 */
export function readTopicDurationMs(value: string | number | null | undefined, missingMs: number): number {
  const ms = Number(value === '' ? missingMs : (value ?? missingMs))
  if (Number.isNaN(ms)) return missingMs
  return ms < 0 || ms >= Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : ms
}
