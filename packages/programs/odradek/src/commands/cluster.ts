// odradek cluster: info, features, balance, replicas, events, recover, may-upgrade.

import { balance } from './cluster-balance.ts'
import { events } from './cluster-events.ts'
import { recover } from './recover.ts'
import { clusterReplicas } from './replicas.ts'
import { outputOption, runVerb, type Verb } from './support/arguments.ts'
import { adminSettings, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { show } from './support/output.ts'

export const cluster = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('cluster', verbs, args, io)

const info: Verb = {
  spec: { usage: 'cluster info', about: 'Lists the brokers of the cluster.', options: outputOption },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      return await show(args, io, async () => {
        const { clusterId, controller, nodes } = await admin.describeCluster()
        const rows = nodes.map(({ id, host, port, rack, isFenced }) => ({
          broker: id,
          address: `${host}:${port}`,
          rack,
          isController: id === controller?.id,
          isFenced,
          clusterId
        }))
        return { rows, columns: ['broker', 'address', 'rack', 'isController'], title: `cluster ${clusterId}` }
      })
    })
}

const features: Verb = {
  spec: { usage: 'cluster features', about: 'Lists features and their finalized levels.', options: outputOption },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      return await show(args, io, async () => {
        const { finalizedFeatures, supportedFeatures } = await admin.describeFeatures()
        const rows = [...supportedFeatures].map(([feature, range]) => ({
          feature,
          level: finalizedFeatures.get(feature)?.maxVersionLevel ?? 0,
          min: range.minVersion,
          max: range.maxVersion
        }))
        return {
          rows: rows.sort((a, b) => (a.feature < b.feature ? -1 : 1)),
          columns: ['feature', 'level', 'min', 'max']
        }
      })
    })
}

const mayUpgrade: Verb = {
  spec: {
    usage: 'cluster may-upgrade',
    about: 'Checks whether the cluster is healthy enough for a rolling restart, and whether it can be scaled down.',
    exitCodes: { 0: 'the upgrade is safe', 2: 'the upgrade is unsafe, and the output lists the steps to take first' },
    options: {
      nodes: { value: 'COUNT', help: 'only the nodes with the ids 1 to COUNT will remain' },
      voters: { value: 'COUNT', help: 'the metadata quorum will have this many voters' },
      wait: { value: 'SECONDS', help: 'wait this long for nodes to return and catch up' }
    }
  },
  async run(args, io) {
    const target = { nodeCount: args.number('nodes', 1), voterCount: args.number('voters', 1) }
    const waitMs = (args.number('wait') ?? 0) * 1000
    const { describeUpgradeObstacle, findUpgradeObstacle } = await import('@odradek/operations/tasks')
    const { withClients } = await import('./support/run-task.ts')
    return await withClients(args, io, async (clients) => {
      const obstacle = await findUpgradeObstacle(clients, { ...target, waitMs, signal: io.signal })
      const lines = obstacle === undefined ? ['The cluster may be upgraded now.'] : describeUpgradeObstacle(obstacle)
      io.out(`${lines.join('\n')}\n`)
      return obstacle === undefined ? 0 : 2
    })
  }
}

export const verbs: Readonly<Record<string, Verb>> = {
  info,
  features,
  balance,
  replicas: clusterReplicas,
  events,
  recover,
  'may-upgrade': mayUpgrade
}
