// The status of the node's console, schema registry and HTTP service. The process that serves them reports it.
import type { OpenService } from '@odradek/protocol'
import type { CertificateExpiry } from '@odradek/security'

export interface ServicesStatus {
  readonly open: readonly OpenService[]
  /** The chain of each service that has its own keystore, earliest expiry first. */
  readonly certificates: Readonly<Record<string, readonly CertificateExpiry[]>>
}
