// Decides which broker is fenced when brokers that the controller hears cannot reach each other. Each end of a broken
// link reports what it has probed, so only the controller can tell one broken link from a broker that has lost several.
// docs/internals/metadata.md lists the invariants.
import { type BrokerHeartbeatRequest, ExtensionTag, type UnknownTaggedField } from '@odradek/protocol'
import { abbreviateNames, type ClusterEvent, warning } from '../../events/cluster-event.ts'

export interface LinkReport {
  /** All active brokers whose inter-broker port the sender cannot connect to. */
  readonly unreachable: readonly number[]
  /** A link has been broken for a session, and every partition of the sender stays writable without it. */
  readonly offersToLeave: boolean
}

const FLAG_BYTES = 1
const BROKERS_MAX = 10_000

export function encodeLinkReport(report: LinkReport | undefined): UnknownTaggedField[] {
  if (report === undefined) return []
  const data = Buffer.alloc(FLAG_BYTES + 4 * report.unreachable.length)
  data[0] = Number(report.offersToLeave)
  for (const [index, id] of report.unreachable.entries()) data.writeInt32BE(id, FLAG_BYTES + 4 * index)
  return [{ tag: ExtensionTag.BROKEN_LINKS, data }]
}

export function decodeLinkReport({ unknownTaggedFields }: BrokerHeartbeatRequest): LinkReport | undefined {
  const data = unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.BROKEN_LINKS)?.data
  if (data === undefined || data.length < FLAG_BYTES + 4) return undefined
  const length = Math.min(BROKERS_MAX, (data.length - FLAG_BYTES) >> 2)
  const unreachable = Array.from({ length }, (_, index) => data.readInt32BE(FLAG_BYTES + 4 * index))
  return { unreachable, offersToLeave: data[0] === 1 }
}

export interface LinkFacts {
  readonly brokerId: number
  readonly report: LinkReport
  readonly activeCount: number
  /** The reports of all unfenced brokers that have one, by sender. */
  readonly reports: ReadonlyMap<number, LinkReport>
}

/**
 * Whether to fence the broker: it offers to leave, the other end of a link confirms that the link is broken, and no
 * broken link remains without it. Once one end has left, its report no longer counts, so the other end stays.
 */
export function shouldFenceForLinks({ brokerId, report, activeCount, reports }: LinkFacts): boolean {
  // Only a third broker shows that the other end has a working network.
  if (!report.offersToLeave || activeCount < 3) return false

  const others = [...reports].filter(([id]) => id !== brokerId)
  const isConfirmed = others.some(([id]) => report.unreachable.includes(id))
  return isConfirmed && others.every(([, { unreachable }]) => unreachable.every((id) => id === brokerId))
}

export function describeBrokenLinks(brokerId: number, { unreachable }: LinkReport): ClusterEvent {
  const peers = abbreviateNames(unreachable.map(String))
  return warning('broker-unreachable', `Broker ${brokerId} is fenced until it can connect to broker ${peers} again`)
}
