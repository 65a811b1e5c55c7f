// The dead letters in the partitions that this broker leads. Their writers declare which topics have them.
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import { readRecordedDeclarations } from '@odradek/protocol'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { Family, Sample } from '../instruments/prometheus-text.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

/** The end offset grows with each dead letter, and unlike a counter it survives restarts and changes of the leader. */
export function deadLetterFamily(broker: Pick<ClusterView, 'image'> & { readonly replicas: ReplicaManager }): Family {
  const samples: Sample[] = []
  for (const { name: topic, partitions } of broker.replicas.topics()) {
    if (!readRecordedDeclarations(broker.image.configs(CONFIG_RESOURCE_TOPIC, topic)).hasDeadLetters) continue

    for (const [index, partition] of partitions.entries()) {
      if (!partition?.isLeader) continue
      samples.push({ labels: { topic, partition: String(index) }, value: partition.highWatermark })
    }
  }
  return { name: 'odradek_dead_letters_end_offset', type: 'gauge', samples }
}
