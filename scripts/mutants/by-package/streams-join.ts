// Mutants of the join log, packages/libraries/streams/src/state/join.
import type { Mutant } from '../mutant.ts'

const STATE = 'packages/libraries/streams/src/state'
const breaks = 'A stream join finds every record of its window'
const file = 'packages/libraries/streams/test/join/join-log.test.ts'
const model = { file, title: 'a join store on disk equals a map of its changelog' }

export const streamsJoinMutants: readonly Mutant[] = [
  {
    name: 'a join file is not synced before its checkpoint',
    breaks,
    file: `${STATE}/join/join-folder.ts`,
    edits: [['await file.sync()', '']],
    killedBy: model
  },
  {
    name: 'the folder of a new join file is not synced',
    breaks,
    file: `${STATE}/join/join-folder.ts`,
    edits: [['await this.#disk.syncDir(this.#folder)', 'void 0']],
    killedBy: model
  },
  {
    name: 'a checkpoint is committed before its join files',
    breaks,
    file: `${STATE}/disk/disk-storage.ts`,
    edits: [
      ['await this.#joins.write(joinWrites)', ''],
      [
        'for (const complete of completions) complete()',
        'for (const complete of completions) complete(); await this.#joins.write(joinWrites)'
      ]
    ],
    killedBy: model
  },
  {
    name: 'join entries that arrive during a write are discarded',
    breaks,
    file: `${STATE}/join/join-file.ts`,
    edits: [['this.#writtenSize = size\n    }', 'this.#writtenSize = this.size\n    }']],
    killedBy: model
  },
  {
    name: 'a sealed join index skips the matches at the end of a page',
    breaks,
    file: `${STATE}/join/join-index.ts`,
    edits: [['pagesBefore - 1', 'pagesBefore']],
    killedBy: model
  },
  {
    name: 'a join file is dropped when its first entry expires',
    breaks,
    file: `${STATE}/join/join-log.ts`,
    edits: [['files[0].timeMax < expiredBefore', 'files[0].timeMin < expiredBefore']],
    killedBy: model
  },
  {
    name: 'a join store with a damaged file keeps its position',
    breaks,
    file: `${STATE}/disk/disk-storage.ts`,
    edits: [['isLogDamaged || ', '']],
    killedBy: { file, title: 'a join store whose file is missing or truncated starts empty' }
  },
  {
    name: 'an earlier release does not rebuild a join store',
    breaks,
    file: `${STATE}/disk/disk-storage.ts`,
    edits: [['current: format }', 'current: hasLog ? WINDOW_FORMAT : format }']],
    killedBy: { file, title: 'a release without join logs rebuilds the store' }
  },
  {
    name: 'a join store without a changelog leaves its files behind',
    breaks,
    file: `${STATE}/disk/disk-storage.ts`,
    edits: [['map.put(fromLatin1(longText(segment) + key), value)', 'void 0']],
    killedBy: { file, title: 'a join store whose changelog is disabled moves to another task' }
  }
]
