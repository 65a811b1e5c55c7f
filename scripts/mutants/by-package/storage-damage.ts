// Mutants of packages/node/storage/src/damage.
import type { Mutant } from '../mutant.ts'

export const storageDamageMutants: readonly Mutant[] = [
  {
    name: 'a restarted follower forgets that its log was once compacted',
    breaks: 'a repair accepts the gaps that compaction has made',
    file: 'packages/node/storage/src/damage/log-damage.ts',
    edits: [[' || this.#notedCleanedOffset < this.#cleanedOffset', '']],
    killedBy: { file: 'test/cluster/copies/gaps-and-damage.sim.ts', title: 'a lost segment among gaps' }
  },
  {
    name: 'an estimated record of compaction excuses a hole',
    breaks: 'a repair accepts only the gaps that compaction has made',
    file: 'packages/node/storage/src/damage/log-damage.ts',
    edits: [['return config.isCompact ||', 'return config.isCompact || state.successors.endOffset > 0 ||']],
    killedBy: {
      file: 'packages/node/storage/test/damage/log-damage.test.ts',
      title: 'set to compact but never cleaned'
    }
  },
  {
    name: 'the move of a formerly compacted log drops inherited removals',
    breaks: 'O4',
    file: 'packages/node/storage/src/damage/log-damage.ts',
    edits: [[' || removals.id !== 0', '']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'a move keeps an inherited record' }
  },
  {
    name: 'the move of a formerly compacted log drops inherited successors',
    breaks: 'O4',
    file: 'packages/node/storage/src/damage/log-damage.ts',
    edits: [[' || successors.endOffset > 0', '']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'a move keeps an inherited record' }
  },
  {
    name: 'rewriting the notes drops the removals',
    breaks: 'O4',
    file: 'packages/node/storage/src/damage/log-damage.ts',
    edits: [['removals = this.#log.state.removals,', 'removals,']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'a later pass keeps the stored removals'
    }
  },
  {
    name: 'irreversible steps: a patch writes beyond the written bytes',
    breaks: 'a repair keeps intact records',
    file: 'packages/node/storage/src/damage/repair/patch.ts',
    edits: [['assertPatchable(segment, range, batches)', '']],
    killedBy: { file: 'packages/node/storage/test/damage/last-checks.test.ts', title: 'a patch is refused beyond' }
  },
  {
    name: 'irreversible steps: a rewrite drops intact batches',
    breaks: 'a repair keeps intact records',
    file: 'packages/node/storage/src/damage/repair/rewrite.ts',
    edits: [['newBytes >= old.size - damagedBytes', 'true']],
    killedBy: { file: 'packages/node/storage/test/damage/last-checks.test.ts', title: 'a rewrite replaces neither' }
  },
  {
    name: 'irreversible steps: a rewrite replaces the active segment',
    breaks: 'a repair keeps intact records',
    file: 'packages/node/storage/src/damage/repair/rewrite.ts',
    edits: [['assert(old.isSealed,', 'assert(true,']],
    killedBy: { file: 'packages/node/storage/test/damage/last-checks.test.ts', title: 'a rewrite replaces neither' }
  },
  {
    name: 'a repair does not record the successors of its source',
    breaks: 'O4',
    file: 'packages/node/storage/src/damage/repair/rewrite.ts',
    edits: [['log.state.successors, log.highWatermark,', 'log.state.successors, 0,']],
    killedBy: {
      file: 'packages/node/storage/test/damage/log-damage.test.ts',
      title: 'after a repair from a cleaned copy'
    }
  },
  {
    name: 'a repaired log keeps its former source',
    breaks: 'O4',
    file: 'packages/node/storage/src/damage/repair/rewrite.ts',
    edits: [[', source: undefined', '']],
    killedBy: { file: 'packages/node/storage/test/damage/log-damage.test.ts', title: 'a repaired log no longer relies' }
  },
  {
    name: 'a repair does not record the removals of its source',
    breaks: 'O4',
    file: 'packages/node/storage/src/damage/repair/rewrite.ts',
    edits: [['each.removedEndOffset = span.endOffset', 'each.removedEndOffset = 0']],
    killedBy: { file: 'packages/node/broker/test/repair/repairs.test.ts', title: 'that has missed tombstones' }
  }
]
