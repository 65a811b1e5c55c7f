// The status of the node's console, schema registry and HTTP service. The process that serves them reports it.
import type { ExtraLogins, OpenService } from '@odradek/protocol'
import type { CertificateExpiry } from '@odradek/security'

export interface ServicesStatus {
  readonly open: readonly OpenService[]
  readonly extraLogins?: readonly ExtraLogins[]
  /** The chain of each service that has its own keystore, earliest expiry first. */
  readonly certificates: Readonly<Record<string, readonly CertificateExpiry[]>>
}
