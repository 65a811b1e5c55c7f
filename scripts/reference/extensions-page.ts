// What Odradek adds to Kafka: the lists of protocol/src/extensions.ts and storage/src/directory/own-files.ts.
import assert from 'node:assert/strict'
import { ClusterMetric, CommandSetting, ExtensionTag, ExtensionValue, METRIC_ENTRY_PREFIX } from '@odradek/protocol'
import { OWN_FILES, type OwnFile } from '@odradek/storage'
import { members } from './doc-comments.ts'
import { code, page, table } from './markdown.ts'

const FILE = 'protocol/src/extensions.ts'
const LABELS = ['Writer', 'Reader', 'Without it']

/** A row for each entry of the list: its value, then the parts of its comment. */
function listTable(name: string, list: Readonly<Record<string, string | number>>, labels = LABELS): string {
  const pattern = new RegExp(`^(.+)\\.${labels.map((label) => ` ${label}: (.+)\\.`).join('')}$`)
  const entries = members(FILE, name)
  assert.equal(entries.length, Object.keys(list).length)

  const rows = entries.map((entry) => {
    const parts = pattern.exec(entry.doc)
    assert.ok(parts !== null, `the comment of ${name}.${entry.name} needs these parts: ${labels.join(', ')}`)
    return [code(String(list[entry.name])), ...parts.slice(1)]
  })
  const head = labels.map((label) => (label === 'Apache Kafka' ? label : label.toLowerCase()))
  return table(['', 'meaning', ...head], rows)
}

function filesTable(folder: OwnFile['folder']): string {
  const rows = OWN_FILES.filter((file) => file.folder === folder).map((file) => [
    code(file.name),
    file.content,
    file.writer,
    file.reader,
    file.loss,
    file.apacheKafka
  ])
  return table(['name', 'content', 'writer', 'reader', 'without it', 'Apache Kafka'], rows)
}

const paragraphs = (...texts: string[]): string => texts.join('\n\n')

export function extensionsPage(): string {
  const introduction =
    'No client needs any of these. They matter to you if you write a proxy, copy log directories, or run Odradek and Apache Kafka in one cluster. Odradek adds no request of its own.'

  return page("Additions to Kafka's protocol and files", introduction, {
    'Tagged fields': paragraphs(
      'Apache Kafka skips a tag that it does not know, and never sends one.',
      listTable('ExtensionTag', ExtensionTag)
    ),
    'Values with a meaning of their own': listTable('ExtensionValue', ExtensionValue, [...LABELS, 'Apache Kafka']),
    'Settings that are commands': paragraphs(
      'Tools set these dynamic settings of brokers. Apache Kafka stores them, hides their values, and does nothing. The other settings that Odradek adds are in the [list of settings](settings.md).',
      listTable('CommandSetting', CommandSetting)
    ),
    'Metrics in DescribeConfigs': paragraphs(
      `A broker describes these read-only entries only when they are asked for by name, such as ${code(METRIC_ENTRY_PREFIX + ClusterMetric.EXTENSIONS)}. Their values are JSON, and they need DescribeConfigs on the cluster. Apache Kafka leaves them out of its response.`,
      listTable('ClusterMetric', ClusterMetric)
    ),
    'Files in a log directory': filesTable('directory'),
    'Files in the folder of a partition': filesTable('partition'),
    'Files in the folder of the metadata log': filesTable('metadata')
  })
}
