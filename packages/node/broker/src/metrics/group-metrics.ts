// The groups that this node coordinates: Kafka's own gauges, and their members with the name of kafka_exporter.
import type { GroupCoordinator } from '@odradek/coordinator'
import { ErrorCode, ListGroupsRequest } from '@odradek/protocol'
import { counter, type Family, gauge, labelled, type Sample } from '../instruments/prometheus-text.ts'
import { coordinatorFamilies } from './coordinator-metrics.ts'

const PREFIX = 'kafka_server_group_coordinator_metrics'
export const OWN_REQUEST = { apiVersion: 5, clientId: 'metrics', clientHost: '' }
/** Empty states are reported too, so that an alert on one of them has a series to watch. */
const STATES: Readonly<Record<string, readonly string[]>> = {
  consumer: ['Empty', 'Assigning', 'Reconciling', 'Stable', 'Dead'],
  share: ['Empty', 'Stable', 'Dead'],
  streams: ['Empty', 'NotReady', 'Assigning', 'Reconciling', 'Stable', 'Dead']
}

export function* groupFamilies(groups: GroupCoordinator): Generator<Family> {
  const gauges = groups.gauges()
  const manager = 'kafka_coordinator_group_groupmetadatamanager'
  // Apache Kafka counts only classic groups under this name.
  yield gauge(
    `${manager}_numgroups`,
    Object.values(gauges.classicGroups).reduce((sum, count) => sum + count)
  )
  yield gauge(`${manager}_numoffsets`, gauges.offsets)
  for (const [state, count] of Object.entries(gauges.classicGroups))
    yield gauge(`${manager}_numgroups${state.toLowerCase()}`, count)
  // Kafka 4.4 has deprecated the names above in favour of these.
  yield gauge(`${PREFIX}_offset_count`, gauges.offsets)
  yield labelled(`${PREFIX}_classic_group_count`, 'gauge', 'state', gauges.classicGroups)
  const { offsetCommits, offsetDeletions, offsetExpirations, completedRebalances } = groups.metrics
  yield counter(`${PREFIX}_offset_commit_count`, offsetCommits)
  yield counter(`${PREFIX}_offset_deletion_count`, offsetDeletions)
  yield counter(`${PREFIX}_offset_expiration_count`, offsetExpirations)
  yield counter(`${PREFIX}_group_completed_rebalance_count`, completedRebalances)
  for (const [type, count] of Object.entries(groups.metrics.rebalances))
    yield counter(`${PREFIX}_${type}_group_rebalance_count`, count)
  yield* coordinatorFamilies(PREFIX, groups.runtimeMetrics)
  yield* listedFamilies(groups)
}

/** A coordinator that is loading lists nothing, and then reports no counts rather than zeros. */
function* listedFamilies(groups: GroupCoordinator): Generator<Family> {
  const { errorCode, groups: listed } = groups.listGroups(OWN_REQUEST, ListGroupsRequest.create({}))
  if (errorCode !== ErrorCode.NONE) return
  const byType = Map.groupBy(listed, ({ groupType }) => groupType.toLowerCase())
  const ofType = (type: string) => byType.get(type) ?? []
  const counts = ['classic', ...Object.keys(STATES)].map((protocol) => ({
    labels: { protocol },
    value: ofType(protocol).length
  }))
  yield { name: `${PREFIX}_group_count`, type: 'gauge', samples: counts }
  for (const [type, states] of Object.entries(STATES)) {
    const samples = states.map((state) => ({
      labels: { state },
      value: ofType(type).filter((one) => one.groupState === state).length
    }))
    yield { name: `${PREFIX}_${type}_group_count`, type: 'gauge', samples }
  }
  function* members(): Generator<Sample> {
    for (const { groupId } of ['classic', 'consumer', 'streams'].flatMap(ofType)) {
      const value = groups.countMembers(groupId)
      if (value !== undefined) yield { labels: { consumergroup: groupId }, value }
    }
  }
  yield { name: 'kafka_consumergroup_members', type: 'gauge', samples: members() }
}
