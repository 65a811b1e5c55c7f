// The offsets of the file source, for a single file and for a pattern, with the files and the topics.
import { appendFileSync, mkdirSync, renameSync, utimesSync } from 'node:fs'
import { archived } from './archive.ts'
import { assertTopic, withSources } from './sources.ts'
import { startNode } from './test-node.ts'

const SOURCES = {
  single: { 'connector.class': 'FileStreamSource', file: 'app.log', topic: 'single' },
  pattern: { 'connector.class': 'FileStreamSource', file: 'web/*.log', topic: 'pattern' }
}

export const fileSource = archived({
  name: 'file-source',
  title: 'no line is skipped or repeated, even if the file is rotated during the upgrade',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['single', 'pattern'] })
    mkdirSync('web')
    append('app.log', 'one\ntwo\n')
    append('web/access.log', 'fünf\nhalf')
    await withSources(node, SOURCES, async () => {
      await assertTopic(node, 'single', ['one', 'two'])
      await assertTopic(node, 'pattern', ['fünf'])
    })
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    append('app.log', 'three\n')
    renameSync('app.log', 'app.log.1')
    // A line of the new file ends at the stored position too, so the position alone cannot identify the file.
    append('app.log', 'rotated\nlast\n')
    append('web/access.log', ' of a line\nlast\n')
    await withSources(node, SOURCES, async () => {
      await assertTopic(node, 'single', ['one', 'two', 'three', 'rotated', 'last'])
      await assertTopic(node, 'pattern', ['fünf', 'half of a line', 'last'])
    })
  }
})

/** The modification time follows the clock of the fixture. */
function append(path: string, text: string): void {
  appendFileSync(path, text)
  utimesSync(path, Date.now() / 1000, Date.now() / 1000)
}
