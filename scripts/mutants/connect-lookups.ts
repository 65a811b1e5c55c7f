// Bugs that let Connect or MirrorMaker act on a missing or outdated answer about a topic.
import type { Mutant } from './mutant.ts'

export const connectLookupMutants: readonly Mutant[] = [
  {
    name: 'lookups: a copy with an unreadable end offset counts as empty',
    breaks: 'a target topic that is in use keeps its settings',
    file: 'packages/mirror/src/new-copies.ts',
    edits: [['error !== undefined && !used.has(query.topic)', 'false']],
    killedBy: { file: 'packages/mirror/test/new-copies.test.ts', title: 'a copy with an unreadable end offset waits' }
  }
]
