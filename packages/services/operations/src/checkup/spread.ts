// Checks for replicas that share a failure domain, because their brokers run on one machine or in one rack.
import { samplePartitions, topicPartitionKey } from '@odradek/base'
import type { PartitionInfo } from '@odradek/client'
import { countMachines, type LocatedBroker, Spread } from '@odradek/placement'
import type { Clients } from '../cluster/clients.ts'
import { counted, createFinding, EXAMPLES_MAX, type Finding } from './finding.ts'
import { findMoves } from './partitions.ts'

export async function spreadFindings(
  clients: Clients,
  partitions: readonly PartitionInfo[],
  brokers: readonly LocatedBroker[]
): Promise<Finding[]> {
  const spread = new Spread(brokers)
  const findNeedless = ({ replicas }: PartitionInfo) =>
    spread.findNeedlessSharing(
      replicas.map(({ id }) => id),
      brokers
    )
  const onMachine = partitions.filter(({ replicas }) => countMachines(replicas) < replicas.length)
  const inRack = partitions.filter((one) => findNeedless(one) === 'rack')

  // Skips partitions that are being reassigned, because they temporarily have both old and new replicas.
  const moving = await findMoves(clients, [...onMachine, ...inRack])
  const isSettled = (one: PartitionInfo): boolean => !moving.has(topicPartitionKey(one))

  return [
    ...machineFindings(onMachine.filter(isSettled), countMachines(brokers)),
    ...rackFindings(inRack.filter(isSettled)),
    ...missingRackFindings(brokers)
  ]
}

const examples = (found: readonly PartitionInfo[]) => samplePartitions(found.map(topicPartitionKey), EXAMPLES_MAX)

function machineFindings(found: readonly PartitionInfo[], machines: number): Finding[] {
  return createFinding('replicas-share-machine', 'warning', examples(found), () => ({
    what: `${counted(found.length, 'partition has', 'partitions have')} several replicas on one machine, which fail together`,
    advice: found.some(({ replicas }) => countMachines(replicas) < machines)
      ? 'Run odradek cluster balance. If the controllers run Apache Kafka, set broker.rack on each machine.'
      : `The cluster has only ${counted(machines, 'machine', 'machines')}: add one and run odradek cluster balance, or keep fewer replicas.`
  }))
}

function rackFindings(found: readonly PartitionInfo[]): Finding[] {
  return createFinding('replicas-share-rack', 'warning', examples(found), () => ({
    what: `${counted(found.length, 'partition has', 'partitions have')} more replicas in one rack than necessary, which fail together`,
    advice: 'Run odradek cluster balance when every rack has a running broker that has free space and is not cordoned.'
  }))
}

function missingRackFindings(brokers: readonly LocatedBroker[]): Finding[] {
  const ids = brokers.filter(({ rack }) => !rack).map(({ id }) => String(id))
  if (ids.length === brokers.length) return []

  return createFinding('brokers-without-rack', 'warning', ids, () => ({
    what: `${counted(ids.length, 'broker has', 'brokers have')} no rack while others have one, so replicas may share a rack unnoticed`,
    advice: 'Set broker.rack on each of them and restart it. Then run odradek cluster balance.'
  }))
}
