import type { Clients } from '../cluster/clients.ts'
import { readHeldUpPartitions, readStoreFailures } from '../cluster/tiers.ts'
import { sizeText } from './brokers.ts'
import { counted, createFinding, type Finding } from './finding.ts'

export async function tierFindings(clients: Clients, brokers: readonly number[]): Promise<Finding[]> {
  return (await Promise.all([storeFindings(clients, brokers), heldUpFindings(clients, brokers)])).flat()
}

async function storeFindings({ admin }: Clients, brokers: readonly number[]): Promise<Finding[]> {
  const examples = (await readStoreFailures(admin, brokers)).map(([id, failure]) => `broker ${id}: ${failure}`)
  return createFinding('remote-store-unusable', 'error', examples, () => ({
    what: `${counted(examples.length, 'broker', 'brokers')} cannot use the store of tiered storage`,
    advice: 'Repair the store, or correct --tier or rsm.config.* and restart.'
  }))
}

async function heldUpFindings({ admin }: Clients, brokers: readonly number[]): Promise<Finding[]> {
  const partitions = (await readHeldUpPartitions(admin, brokers)).sort((a, b) => b.copyLagBytes - a.copyLagBytes)
  const examples = partitions.map(
    ({ topic, partition, heldUp }) =>
      `${topic}-${partition} since ${new Date(heldUp?.sinceMs ?? 0).toISOString()}: ${heldUp?.reason}`
  )
  const waitingBytes = partitions.reduce((sum, { copyLagBytes }) => sum + copyLagBytes, 0)
  return createFinding('tiered-storage-held-up', 'warning', examples, () => ({
    what: `Tiered storage is held up for ${counted(partitions.length, 'partition', 'partitions')}: ${sizeText(waitingBytes)} wait for their copy, and the local disks fill up`,
    advice:
      'Repair the store or the access to it. Local segments are kept until they are copied, and the brokers retry by themselves.'
  }))
}
