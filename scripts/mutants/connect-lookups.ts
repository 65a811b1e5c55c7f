// Bugs that let Connect or MirrorMaker act on a missing or outdated answer about a topic.
import type { Mutant } from './mutant.ts'

export const connectLookupMutants: readonly Mutant[] = [
  {
    name: 'lookups: a copy with an unreadable end offset counts as empty',
    breaks: 'a target topic that is in use keeps its settings',
    file: 'packages/mirror/src/new-copies.ts',
    edits: [['error !== undefined && !used.has(query.topic)', 'false']],
    killedBy: { file: 'packages/mirror/test/new-copies.test.ts', title: 'a copy with an unreadable end offset waits' }
  },
  {
    name: 'lookups: a sink gets a cached partition count',
    breaks: 'a truncate is applied only in its order',
    file: 'packages/connect/src/worker/sink-task.ts',
    edits: [
      [
        'countSinkPartitions(this.#host, topic, { settings: this.#settings, signal })',
        'this.#consumer.partitionsFor(topic).then(({ length }) => length)'
      ]
    ],
    killedBy: { file: 'packages/connect/test/worker/sink-task.sim.ts', title: 'a sink is given the current partition' }
  }
]
