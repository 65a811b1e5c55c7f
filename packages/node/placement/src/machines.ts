// The brokers of a multi-core node are identified by their ids: node 3 runs brokers 3, 1003002, 1003003 and so on.
// Controllers and clients can therefore derive any broker's machine, even if the broker is down or behind a shared
// address, and the metadata log needs no record type that Apache Kafka lacks.

export const CORES_MAX = 128
/** Keeps broker ids to seven digits, because operators often derive larger ids from addresses. */
export const CORES_NODE_ID_MAX = 8999
const FIRST_ID = 1_000_000
const IDS_PER_NODE = 1000

/** Cores count from 1. */
export function coreBrokerId({ nodeId, core }: { readonly nodeId: number; readonly core: number }): number {
  return core === 1 ? nodeId : FIRST_ID + nodeId * IDS_PER_NODE + core
}

/** The id of the node that runs the broker. */
export function machineId(brokerId: number): number {
  const nodeId = Math.floor((brokerId - FIRST_ID) / IDS_PER_NODE)
  const core = brokerId % IDS_PER_NODE
  return nodeId >= 0 && nodeId <= CORES_NODE_ID_MAX && core >= 2 && core <= CORES_MAX ? nodeId : brokerId
}

export const countMachines = (brokers: readonly { readonly id: number }[]): number =>
  new Set(brokers.map(({ id }) => machineId(id))).size

/** The number of `replicas` on the machine of a broker. */
export const countBeside = (brokerId: number, replicas: readonly number[]): number =>
  replicas.filter((id) => machineId(id) === machineId(brokerId)).length

/** Which core of its node the broker is, from 1. */
export const coreNumber = (brokerId: number): number => (machineId(brokerId) === brokerId ? 1 : brokerId % IDS_PER_NODE)
