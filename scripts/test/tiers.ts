// The fixed tiers. The quick tier is part of the gate, and the gate is part of the full suite.
// Use .cache/test-times.tsv to keep the quick tier at two minutes and the gate at twenty, on two cores.
import { isSlowUnitTest, testKind } from './test-files.ts'

/** These need nothing but Node. */
const QUICK_END_TO_END = ['test/house/readme.e2e.ts', 'packages/odradek/test/node-clients.e2e.ts']

/** One test with real processes for each feature, the longest first. Their toolchains are in toolchains.ts. */
export const GATE_END_TO_END: readonly string[] = [
  'test/interop/publish.e2e.ts',
  'test/interop/mixed-quorum.e2e.ts',
  'test/release/previous-tests.e2e.ts',
  'test/release/stored-formats.e2e.ts',
  'test/interop/disk-swap.e2e.ts',
  'test/queue/apache.e2e.ts',
  'test/interop/java-client.e2e.ts',
  'test/interop/python.e2e.ts',
  'test/mirror/settings.e2e.ts',
  'test/streams/killed.e2e.ts',
  'test/backup/commands.e2e.ts',
  'test/connect/postgres/processes.e2e.ts',
  'test/connect/processes.e2e.ts',
  'test/iceberg/command.e2e.ts',
  'test/rest/service.e2e.ts',
  'test/deploy/files.e2e.ts',
  'test/interop/new-groups.e2e.ts',
  'test/interop/security/security-guide.e2e.ts',
  'test/client/service.e2e.ts',
  'test/client/kafkajs/functions.e2e.ts',
  'test/operations/failed-output.e2e.ts',
  'packages/odradek/test/declared/start.e2e.ts',
  'packages/odradek/test/schema/schema.e2e.ts',
  'packages/odradek/test/tiered-storage.e2e.ts',
  'packages/server/test/console-process.e2e.ts',
  'packages/world/test/node/lock.e2e.ts',
  'packages/zookeeper/test/killed.e2e.ts',
  'test/release/streams-programs.e2e.ts',
  ...QUICK_END_TO_END
]

export function isInQuickTier(file: string): boolean {
  return (file.endsWith('.test.ts') && !isSlowUnitTest(file)) || QUICK_END_TO_END.includes(file)
}

export function isInGate(file: string): boolean {
  const kind = testKind(file)
  return kind === 'e2e' ? GATE_END_TO_END.includes(file) : kind !== 'fuzz'
}
