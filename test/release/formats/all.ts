import { backups } from './backups.ts'
import { changelogs } from './changelogs.ts'
import { chartValues } from './chart-values.ts'
import { busyCheckpoints } from './connect/busy-checkpoints.ts'
import { emptySnapshots } from './connect/empty-snapshots.ts'
import { interruptedSnapshot } from './connect/interrupted-snapshot.ts'
import { lookbacks } from './connect/lookbacks.ts'
import { lossNotes } from './connect/loss-notes.ts'
import { matchedExclusions } from './connect/matched-exclusions.ts'
import { mirrorNotes } from './connect/mirror-notes.ts'
import { newConnectors } from './connect/new-connectors.ts'
import { newTables } from './connect/new-tables.ts'
import { publishedGenerations } from './connect/published-generations.ts'
import { repeatedTables } from './connect/repeated-tables.ts'
import { sinkFormats } from './connect/sink-formats.ts'
import { sinkGaps } from './connect/sink-gaps.ts'
import { sourceFormats } from './connect/source-formats.ts'
import { toleratedOmissions } from './connect/tolerated-omissions.ts'
import { cursors } from './cursors.ts'
import { declarations } from './declarations.ts'
import { failovers } from './failovers.ts'
import { fileSource } from './file-source.ts'
import { fills } from './fills.ts'
import { generations } from './generations.ts'
import { http } from './http.ts'
import { lineages } from './lineages.ts'
import { logDirectories } from './log-directories.ts'
import { names } from './names.ts'
import { inbox } from './outbox/inbox.ts'
import { inboxGroups } from './outbox/inbox-groups.ts'
import { outboxJobBatches } from './outbox/job-batches.ts'
import { outboxJobOrder } from './outbox/job-order.ts'
import { outbox } from './outbox/rows.ts'
import { outboxTopicConfig } from './outbox/topic-config.ts'
import { unstoredResults } from './outbox/unstored-results.ts'
import { postgresSource } from './postgres-source.ts'
import { producerEpochs } from './producer-epochs.ts'
import { cancelledCalls } from './queue/cancelled-calls.ts'
import { cleanupRequests } from './queue/cleanup-requests.ts'
import { earlierRuns } from './queue/earlier-runs.ts'
import { failedIds } from './queue/failed-ids.ts'
import { jobBatches } from './queue/job-batches.ts'
import { jobIds } from './queue/job-ids.ts'
import { jobOrder } from './queue/job-order.ts'
import { jobResults } from './queue/job-results.ts'
import { keptRetries } from './queue/kept-retries.ts'
import { movedFailedJobs } from './queue/moved-failed-jobs.ts'
import { queueLimits } from './queue/queue-limits.ts'
import { queueRates } from './queue/queue-rates.ts'
import { queues } from './queue/queues.ts'
import { rateRecords } from './queue/rate-records.ts'
import { removedLimits } from './queue/removed-limits.ts'
import { retryErrors } from './queue/retry-errors.ts'
import { retryFields } from './queue/retry-fields.ts'
import { removals } from './removals.ts'
import { retries } from './retries.ts'
import { schemas } from './schemas.ts'
import { startNotes } from './start-notes.ts'
import { consoleKey } from './storage/console-key.ts'
import { consoleSessions } from './storage/console-sessions.ts'
import { incarnations } from './storage/incarnations.ts'
import { joinedNodes } from './storage/joined-nodes.ts'
import { journal } from './storage/journal.ts'
import { journalFences } from './storage/journal-fences.ts'
import { journalFrames } from './storage/journal-frames.ts'
import { manifestFields } from './storage/manifest-fields.ts'
import { producerGaps } from './storage/producer-gaps.ts'
import { recordedDeclarations } from './storage/recorded-declarations.ts'
import { recordedGrowth } from './storage/recorded-growth.ts'
import { savedRetention } from './storage/saved-retention.ts'
import { protections, startupFiles } from './storage/startup-files.ts'
import { tokenGroups } from './storage/token-groups.ts'
import { declaredUserGroups } from './storage/user-groups.ts'
import { closeTimes, formerRetentions } from './streams/close-times.ts'
import { coverage } from './streams/coverage.ts'
import { heldRecords } from './streams/held-records.ts'
import { joinLogs } from './streams/join-logs.ts'
import { lateTombstones } from './streams/late-tombstones.ts'
import { recordValues } from './streams/record-values.ts'
import { storedValues } from './streams/stored-values.ts'
import { tableNotes } from './streams/table-notes.ts'
import { tableTombstones } from './streams/table-tombstones.ts'
import { taskNotes } from './streams/task-notes.ts'
import { watermarks } from './streams/watermarks.ts'
import { successors } from './successors.ts'
import { tables } from './tables.ts'
import { tieredStorage } from './tiered-storage.ts'
import { topologies } from './topologies.ts'
import { windows } from './windows.ts'

export const dataFormats = [
  // These simulations come first, because a timer that a real node has left behind would fail them.
  joinedNodes,
  manifestFields,
  logDirectories,
  queues,
  http,
  backups,
  tables,
  fileSource,
  postgresSource,
  chartValues,
  retries,
  cursors,
  topologies,
  generations,
  failovers,
  declarations,
  lineages,
  fills,
  jobIds,
  removals,
  windows,
  failedIds,
  keptRetries,
  jobOrder,
  queueLimits,
  jobResults,
  queueRates,
  rateRecords,
  removedLimits,
  retryFields,
  earlierRuns,
  jobBatches,
  cancelledCalls,
  movedFailedJobs,
  cleanupRequests,
  retryErrors,
  journal,
  journalFences,
  journalFrames,
  savedRetention,
  recordedDeclarations,
  recordedGrowth,
  incarnations,
  startNotes,
  consoleKey,
  consoleSessions,
  startupFiles,
  protections,
  producerGaps,
  schemas,
  changelogs,
  coverage,
  watermarks,
  closeTimes,
  formerRetentions,
  heldRecords,
  joinLogs,
  tableTombstones,
  tableNotes,
  taskNotes,
  lateTombstones,
  storedValues,
  recordValues,
  successors,
  producerEpochs,
  tokenGroups,
  declaredUserGroups,
  outbox,
  outboxJobOrder,
  outboxJobBatches,
  outboxTopicConfig,
  inboxGroups,
  inbox,
  unstoredResults,
  tieredStorage,
  interruptedSnapshot,
  ...newConnectors,
  newTables,
  mirrorNotes,
  lookbacks,
  busyCheckpoints,
  ...sourceFormats,
  toleratedOmissions,
  matchedExclusions,
  publishedGenerations,
  emptySnapshots,
  repeatedTables,
  lossNotes,
  ...sinkFormats,
  sinkGaps
]
export const allFormats = [...dataFormats, names]
