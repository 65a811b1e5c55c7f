// The registry's audit log entries. A broker writes them, because each entry includes the hash of the previous entry.
import type { AuditEvent, BrokerServer } from '@odradek/broker'

export type Audit = (event: AuditEvent) => void

/** Failures are deduplicated, because a client can repeat them without limit. */
export function writeAudit({ audit }: Pick<BrokerServer, 'audit'>, event: AuditEvent): void {
  if (event.outcome === 'DONE') audit?.log(event)
  else audit?.logOnce(event)
}
