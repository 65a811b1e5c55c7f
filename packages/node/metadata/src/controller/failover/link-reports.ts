// What a broker's heartbeat says about its links to other brokers. A report states facts and requests nothing.
import {
  type BrokerHeartbeatRequest,
  ExtensionTag,
  extensionField,
  readExtension,
  type UnknownTaggedField
} from '@odradek/protocol'

export interface LinkReport {
  /** All active brokers whose inter-broker port the sender cannot connect to. */
  readonly unreachable: readonly number[]
  /** The active brokers whose current probe is late, or that have missed two probes in a row within the last session. */
  readonly unsteady: readonly number[]
  /** The longest time for which an unreachable broker has neither accepted a connection nor fetched from the sender. */
  readonly brokenMs: number
  /** The sender has acknowledged records that another leader would lack. */
  readonly hasUnreplicatedAcks: boolean
}

const HEADER_BYTES = 7
const BROKERS_MAX = 10_000

export function encodeLinkReport(report: LinkReport | undefined): UnknownTaggedField[] {
  if (report === undefined) return []
  const ids = [...report.unreachable, ...report.unsteady]
  const data = Buffer.alloc(HEADER_BYTES + 4 * ids.length)
  data.writeInt32BE(Math.min(report.brokenMs, 2 ** 31 - 1))
  data[4] = Number(report.hasUnreplicatedAcks)
  data.writeUInt16BE(report.unreachable.length, 5)
  for (const [index, id] of ids.entries()) data.writeInt32BE(id, HEADER_BYTES + 4 * index)
  return [extensionField(ExtensionTag.LINK_REPORT, data)]
}

export function decodeLinkReport(request: BrokerHeartbeatRequest): LinkReport | undefined {
  const data = readExtension(request, ExtensionTag.LINK_REPORT)
  if (data === undefined || data.length < HEADER_BYTES + 4) return undefined

  const ids = readIds(data.subarray(HEADER_BYTES))
  const unsteady = ids.splice(data.readUInt16BE(5))
  return { unreachable: ids, unsteady, brokenMs: data.readInt32BE(0), hasUnreplicatedAcks: data[4] !== 0 }
}

function readIds(data: Buffer): number[] {
  return Array.from({ length: Math.min(BROKERS_MAX, data.length >> 2) }, (_, index) => data.readInt32BE(4 * index))
}
