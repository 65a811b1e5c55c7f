// The findings of `odradek backup`.
import { counted, GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import type { Rules } from './rule.ts'

export interface BackupFindings {
  LOCATION_OF_OTHER_CLUSTER: { location: string; ownerId: string; clusterId: string }
  LOCATION_BUSY: { location: string; sinceMs: number }
  LOCATION_TAKEN_OVER: { location: string }
  LOCATION_FULL: { location: string }
  SOURCE_SUPERSEDED: { brokers: readonly string[] }
  SOURCE_TOPIC_UNKNOWN: { topics: readonly string[] }
  SOURCE_UNSTABLE: { attempts: number }
  PRUNE_FAILED: { backup: number; problem: string }
  PRUNE_NEEDS_MANIFEST: { location: string; backup: number; problem: string }
  NOTHING_TO_RELEASE: { location: string; backup: number }
  SOURCE_PARTITION_UNREADABLE: { topic: string; partition: number; problem: string }
  SOURCE_TOPIC_RESTORING: { topic: string }
  SOURCE_TOPIC_DENIED: { topic: string }
  SOURCE_TOPICS_HIDDEN: Record<never, never>
  SOURCE_GROUP_UNREADABLE: { group: string | undefined; problem: string }
  SOURCE_COORDINATOR_DENIED: { topic: string }
  SOURCE_DIVERGED: { topic: string; partition: number }
  SOURCE_REASSIGNMENTS_UNKNOWN: { problem: string }
  HOLD_PLACED: { backup: number; topics: readonly string[] }
  KEPT_PAST_POLICY: { location: string; backup: number; isHeld: boolean }
  PRUNED_FOR_SPACE: { backups: readonly number[] }
  PRUNE_AWAITS_RESTORE: { topics: readonly string[] }
  CHUNKS_RECOPIED: { topic: string; partition: number }
  MANIFEST_SKIPPED: { problem: string }
  DAMAGE_NOT_RECORDED: { topic: string; partition: number; problem: string }
  EXCLUDE_UNUSED: { pattern: string }
  STATUS_NOT_PUBLISHED: { isDenied: boolean; problem: string }
  SOURCE_EXPIRED: { topic: string; missedOffsets: number }
  PRUNE_DEFERRED: Record<never, never>
}

const COORDINATOR_IMPACT: Readonly<Record<string, string>> = {
  [GROUP_METADATA_TOPIC]: 'groups are saved just before the records, and may reprocess some after a restore',
  [TRANSACTION_STATE_TOPIC]: 'a transaction that a pre-4.0 client commits during the backup may be restored in part',
  [SHARE_STATE_TOPIC]: 'restored share groups reprocess every record after their first unfinished one'
}

export const BACKUP_RULES: Rules<BackupFindings> = {
  LOCATION_OF_OTHER_CLUSTER: {
    severity: 'error',
    when: 'The location has the backups of another cluster, for example after a restore into a new cluster.',
    override: 'Use a new location.',
    message: ({ location, ownerId, clusterId }) =>
      `${location} has the backups of cluster ${ownerId}, but this is cluster ${clusterId}. Give each cluster its own location. To expire the old backups, run: odradek backup ${location} --prune --keep AGE`
  },
  LOCATION_BUSY: {
    severity: 'error',
    when: 'Another backup or `--prune` is running.',
    message: ({ location, sinceMs }) =>
      `Another backup has been writing to ${location} since ${new Date(sinceMs).toISOString()}. Try again when it has finished.`
  },
  LOCATION_TAKEN_OVER: {
    severity: 'error',
    when: 'The command was paused for so long that another one took its lease.',
    message: ({ location }) => `This command stalled, and another one has taken over ${location}.`
  },
  LOCATION_FULL: {
    severity: 'error',
    when: 'The disk is full, and `--keep` does not free enough space.',
    override: '`--prune` with a lower `--keep`',
    message: ({ location }) =>
      `The disk of ${location} is full. Enlarge it, or remove old backups with: odradek backup ${location} --prune --keep N`
  },
  SOURCE_SUPERSEDED: {
    severity: 'error',
    when: 'The brokers have missed a quorum recovery that the previous backup has seen.',
    message: ({ brokers }) =>
      `The previous backup was taken after a quorum recovery that ${brokers.join(', ')} have missed. If they are old nodes that have returned, stop them. If they are the only nodes left, use a new location.`
  },
  SOURCE_TOPIC_UNKNOWN: {
    severity: 'error',
    when: 'A topic in `--topic` does not exist.',
    message: ({ topics }) => `There is no topic ${topics.join(', ')} to back up.`
  },
  SOURCE_UNSTABLE: {
    severity: 'error',
    when: 'Topics were created or deleted during every attempt.',
    override: '`--exclude`',
    message: ({ attempts }) =>
      `Topics were created or deleted during each of ${attempts} attempts. Run the backup again, or omit them with --exclude.`
  },
  PRUNE_FAILED: {
    severity: 'error',
    when: 'The backup succeeded, but pruning failed.',
    message: ({ backup, problem }) => `Backup ${backup} is stored, but pruning has failed: ${problem}`
  },
  PRUNE_NEEDS_MANIFEST: {
    severity: 'error',
    when: 'A manifest is damaged, so the chunks of its backup are unknown.',
    override: '`--release`',
    message: ({ location, backup, problem }) =>
      `${problem}. Replace the manifest with a copy, or discard that backup with: odradek backup ${location} --release ${backup}`
  },
  NOTHING_TO_RELEASE: {
    severity: 'error',
    when: 'The backup in `--release` does not exist, or is not protected from pruning.',
    message: ({ location, backup }) =>
      `${location} has no held backup ${backup}. To see its backups, run: odradek backup ${location} --list`
  },
  SOURCE_PARTITION_UNREADABLE: {
    severity: 'gap',
    when: 'A partition is unavailable for 15 seconds, or unreadable for a minute.',
    message: ({ topic, partition, problem }) => `${topic}-${partition} is not backed up: ${problem}`
  },
  SOURCE_TOPIC_RESTORING: {
    severity: 'gap',
    when: 'The restore of a topic has not finished.',
    override: '`--exclude`',
    message: ({ topic }) =>
      `${topic} is not backed up, because its restore has not finished. Finish the restore, or delete the topic.`
  },
  SOURCE_TOPIC_DENIED: {
    severity: 'gap',
    when: 'The user lacks Read or DescribeConfigs on a topic.',
    override: '`--exclude`',
    message: ({ topic }) =>
      `${topic} is not backed up. Grant Read and DescribeConfigs on it, or omit it with --exclude.`
  },
  SOURCE_TOPICS_HIDDEN: {
    severity: 'gap',
    when: 'ACLs may hide topics from the user.',
    override: '`--topic`',
    message: () => 'ACLs may hide topics from this user. Grant Describe on all topics, or select topics with --topic.'
  },
  SOURCE_GROUP_UNREADABLE: {
    severity: 'gap',
    when: 'The offsets of a group cannot be read.',
    message: ({ group, problem }) =>
      `${group === undefined ? 'Some groups are' : `Group ${group} is`} not backed up: ${problem}`
  },
  SOURCE_COORDINATOR_DENIED: {
    severity: 'warning',
    when: 'The user cannot read the internal topic of a coordinator.',
    message: ({ topic }) => `Without Read and DescribeConfigs on ${topic}, ${COORDINATOR_IMPACT[topic]}.`
  },
  SOURCE_DIVERGED: {
    severity: 'warning',
    when: 'A log was truncated or rolled back after it was backed up.',
    message: ({ topic, partition }) =>
      `${topic}-${partition} has lost records that an earlier backup has, and was copied again from its start.`
  },
  SOURCE_REASSIGNMENTS_UNKNOWN: {
    severity: 'warning',
    when: 'The controller does not list the running reassignments.',
    message: ({ problem }) =>
      `Cannot list the reassignments, so a topic that is being moved may be saved with too many replicas: ${problem}`
  },
  HOLD_PLACED: {
    severity: 'warning',
    when: 'An earlier backup has records that the cluster may have lost.',
    override: '`--release`',
    message: ({ backup, topics }) =>
      `The cluster may have lost records of ${topics.join(', ')}. Backup ${backup} has them, and is held until you release it with --release ${backup}.`
  },
  KEPT_PAST_POLICY: {
    severity: 'warning',
    when: 'A backup is outside `--keep`, but is held or is the last copy of some data.',
    override: '`--release`',
    message: ({ location, backup, isHeld }) =>
      `Backup ${backup} is not pruned, because it has ${isHeld ? 'records that the cluster may have lost' : 'data that no newer backup has or proves to be deleted'}. When you no longer need it, run: odradek backup ${location} --release ${backup}`
  },
  PRUNED_FOR_SPACE: {
    severity: 'warning',
    when: 'The disk is full, so `--keep` was applied before the backup.',
    message: ({ backups }) => `The disk is full. Retrying after pruning these backups: ${backups.join(', ')}.`
  },
  PRUNE_AWAITS_RESTORE: {
    severity: 'warning',
    when: 'The cluster has a topic whose restore has not finished.',
    message: ({ topics }) =>
      `Nothing is pruned until you finish the restore of ${topics.join(', ')}, or delete the incomplete topics.`
  },
  CHUNKS_RECOPIED: {
    severity: 'warning',
    when: 'Chunks of an earlier backup are missing or damaged.',
    message: ({ topic, partition }) =>
      `${topic}-${partition} had missing or damaged chunks in the backup, and was copied again. Check the older backups with --verify.`
  },
  MANIFEST_SKIPPED: {
    severity: 'warning',
    when: 'The manifest of a recent backup is damaged.',
    message: ({ problem }) => `${problem}. The new backup does not depend on it.`
  },
  DAMAGE_NOT_RECORDED: {
    severity: 'warning',
    when: '`--verify` found damage, but cannot write to the location.',
    override: '`--full`',
    message: ({ topic, partition, problem }) =>
      `Cannot record the damage of ${topic}-${partition}, so make the next backup with --full: ${problem}`
  },
  EXCLUDE_UNUSED: {
    severity: 'warning',
    when: 'A pattern in `--exclude` has no effect.',
    message: ({ pattern }) => `--exclude ${pattern} matches no topic that can be excluded.`
  },
  STATUS_NOT_PUBLISHED: {
    severity: 'warning',
    when: 'The cluster rejects the time of the backup or the list of holds.',
    message: ({ isDenied, problem }) =>
      `odradek doctor and the broker metrics will not reflect this backup: ${isDenied ? 'that needs the role backup and nodes of 0.12 or later, or the AlterConfigs permission on the cluster.' : problem}`
  },
  SOURCE_EXPIRED: {
    severity: 'note',
    when: 'Records were written and deleted between two backups. Finished jobs of queues do not count.',
    message: ({ topic, missedOffsets }) =>
      `${topic}: ${counted(missedOffsets, 'offset')} expired or deleted between backups. To save such records, back up more often.`
  },
  PRUNE_DEFERRED: {
    severity: 'note',
    when: 'A restore or `--verify` is running, or was killed in the last 30 minutes.',
    message: () =>
      'Pruning is deferred, because a restore or verification is running, or was killed in the last 30 minutes.'
  }
}
