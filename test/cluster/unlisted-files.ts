// Finds files in a log directory that are neither Apache Kafka's nor in storage/src/directory/own-files.ts.

import assert from 'node:assert/strict'
import { METADATA_TOPIC, OWN_FILES, type OwnFile, parsePartitionDirectory } from '@odradek/storage'
import type { SimServer } from './sim-cluster.ts'

const OF_SEGMENTS = /^\d{20}\.(log|index|timeindex|txnindex|snapshot)(\.(deleted|cleaned|swap))*$/
const OF_LOGS = /^(leader-epoch-checkpoint|partition\.metadata)$/
const OF_CHECKPOINTS = /^(recovery-point|log-start|replication|cleaner)-offset-checkpoint$/
const KAFKA_NAMES: Readonly<Record<OwnFile['folder'], readonly RegExp[]>> = {
  directory: [OF_CHECKPOINTS, /^(meta\.properties|bootstrap\.checkpoint|\.lock|\.kafka_cleanshutdown)$/],
  partition: [OF_SEGMENTS, OF_LOGS],
  metadata: [/^quorum-state$/, /^\d{20}-\d{10}\.checkpoint(\.part|\.deleted)?$/]
}

const toPattern = ({ name }: OwnFile): RegExp => new RegExp(`^${name.replaceAll('.', '\\.').replace(/<.*?>/g, '.+')}$`)

function isKnown(name: string, folder: OwnFile['folder']): boolean {
  const patterns = [...KAFKA_NAMES[folder], ...OWN_FILES.filter((file) => file.folder === folder).map(toPattern)]
  // A file that is replaced in one step has this suffix until then.
  return patterns.some((pattern) => pattern.test(name.replace(/\.tmp$/, '')))
}

function isListed(path: string): boolean {
  const [first, second] = path.replace(/\/$/, '').split('/')
  const partition = parsePartitionDirectory(first)
  if (partition === undefined) return second === undefined && isKnown(first, 'directory')
  if (second === undefined || isKnown(second, 'partition')) return true
  if (partition.topic === METADATA_TOPIC) return isKnown(second, 'metadata')
  // A stray folder keeps the bounds of its log in checkpoints of its own.
  return partition.kind !== 'live' && OF_CHECKPOINTS.test(second.replace(/\.tmp$/, ''))
}

/** The paths are relative to the log directory. */
export function assertOnlyListedFiles(paths: readonly string[]): void {
  assert.ok(paths.includes('meta.properties'), 'these are the files of a log directory')
  const unlisted = paths.filter((path) => !isListed(path))
  assert.deepEqual(unlisted, [], 'each kind of file that Apache Kafka does not have needs a row in own-files.ts')
}

/** Checks the log directories of the nodes that run. */
export function assertNodesHaveListedFiles(servers: readonly SimServer[]): void {
  for (const { node, properties } of servers.filter(({ isUp }) => isUp)) {
    const all = node.storage.list()
    for (const directory of properties['log.dirs'].split(',')) {
      const paths = all
        .filter((path) => path.startsWith(`${directory}/`))
        .map((path) => path.slice(directory.length + 1))
      // A test may have taken this disk away.
      if (paths.includes('meta.properties')) assertOnlyListedFiles(paths.filter((path) => path !== ''))
    }
  }
}
