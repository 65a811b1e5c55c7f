import type { Clients } from '../cluster/clients.ts'
import { readStores, readTroubledPartitions, type TieredPartition } from '../cluster/tiers.ts'
import { sizeText } from './brokers.ts'
import { counted, createFinding, type Finding } from './finding.ts'
import { type OnUnchecked, reportBrokerFailures } from './unchecked.ts'

export async function tierFindings(
  { admin }: Clients,
  brokers: readonly number[],
  onUnchecked: OnUnchecked
): Promise<Finding[]> {
  const asking = reportBrokerFailures(onUnchecked)
  const [stores, troubled] = await Promise.all([
    readStores(admin, brokers, asking),
    readTroubledPartitions(admin, brokers, asking)
  ])
  const byBroker = (field: 'failure' | 'foreignMarks'): string[] =>
    [...stores].flatMap(([id, store]) => (store?.[field] === undefined ? [] : [`broker ${id}: ${store[field]}`]))
  return [
    ...storeFindings(byBroker('failure')),
    ...lostFindings(troubled),
    ...cloneFindings(byBroker('foreignMarks')),
    ...heldUpFindings(troubled)
  ]
}

function lostFindings(troubled: readonly TieredPartition[]): Finding[] {
  const ranges = troubled.flatMap(({ topic, partition, lost = [] }) =>
    lost.map((span) => ({ topic, partition, ...span }))
  )
  const examples = ranges.map(
    ({ topic, partition, startOffset, endOffset }) => `${topic}-${partition}:${startOffset}-${endOffset - 1}`
  )
  return createFinding('remote-records-unreadable', 'error', examples, () => ({
    what: `${counted(ranges.length, 'range of offsets is', 'ranges of offsets are')} missing or damaged in tiered storage: consumers stop there`,
    advice: `Restore the objects, or start all replicas and run odradek doctor --scrub, so that a replica that has the records uploads them again. If the records have simply expired, for example after a restore, remove their offsets with kafka-delete-records. To skip a range and keep the records before it: odradek doctor --give-up ${examples.join(',')}`
  }))
}

function cloneFindings(examples: readonly string[]): Finding[] {
  return createFinding('remote-store-of-another-cluster', 'warning', examples, () => ({
    what: 'This cluster has moved, or is restored or cloned, so it removes nothing from tiered storage',
    advice:
      'If it has only moved, or the original cluster no longer exists or uses a different store, remove the listed objects from this store.'
  }))
}

function storeFindings(examples: readonly string[]): Finding[] {
  return createFinding('remote-store-unusable', 'error', examples, () => ({
    what: `${counted(examples.length, 'broker', 'brokers')} cannot use the remote store for tiered storage`,
    advice: 'Repair the store, or correct --tier or rsm.config.* and restart.'
  }))
}

function heldUpFindings(troubled: readonly TieredPartition[]): Finding[] {
  const replicas = troubled.filter(({ heldUp }) => heldUp !== undefined).sort((a, b) => b.copyLagBytes - a.copyLagBytes)
  const partitions = Array.from(
    Map.groupBy(replicas, ({ topic, partition }) => `${topic}-${partition}`).values(),
    ([first]) => first
  )
  const examples = partitions.map(
    ({ topic, partition, heldUp }) =>
      `${topic}-${partition} since ${new Date(heldUp?.sinceMs ?? 0).toISOString()}: ${heldUp?.reason}`
  )
  const waitingBytes = partitions.reduce((sum, { copyLagBytes }) => sum + copyLagBytes, 0)
  return createFinding('tiered-storage-held-up', 'warning', examples, () => ({
    what: `Tiered storage is stalled for ${counted(partitions.length, 'partition', 'partitions')}: ${sizeText(waitingBytes)} are waiting to be uploaded, and the local disks are filling up`,
    advice:
      'Repair the store or the access to it. Local segments are kept until they are uploaded, and the brokers retry automatically.'
  }))
}
