// Faults that Apache Kafka has had too.
import type { Mutant } from './mutant.ts'

export const upstreamMutants: readonly Mutant[] = [
  {
    name: 'upstream: a symbolic link leaves the allowed paths',
    breaks: 'a config provider that checks link targets reads only files within allowed.paths',
    file: 'packages/config/src/config-providers.ts',
    edits: [['isInside(target, roots.map(resolveLinks))', 'true']],
    killedBy: {
      file: 'packages/server/test/connect/worker-command.test.ts',
      title: 'a provider follows symbolic links'
    }
  },
  {
    name: 'upstream: altered share offsets keep their epoch',
    breaks: 'a late write does not undo a reset of offsets',
    file: 'packages/coordinator/src/share/offsets.ts',
    edits: [['group.epoch : group.epoch + 1', 'group.epoch : group.epoch']],
    killedBy: {
      file: 'packages/coordinator/test/share/many-states.test.ts',
      title: 'each change of the offsets fences'
    }
  },
  {
    name: 'upstream: a cleaned segment outgrows its index',
    breaks: 'every record of a segment can be found through its index',
    file: 'packages/storage/src/cleaner/segment-output.ts',
    edits: [['segment.size + bytes.length > SEGMENT_BYTES_MAX', 'false']],
    killedBy: { file: 'packages/storage/test/cleaner/cleaner.test.ts', title: 'a cleaned segment cannot outgrow' }
  }
]
