// What Odradek adds to Kafka: the lists of foundation/protocol/src/extensions.ts and node/storage/src/directory/own-files.ts.
import assert from 'node:assert/strict'
import { ClusterMetric, CommandSetting, ExtensionTag, ExtensionValue, METRIC_ENTRY_PREFIX } from '@odradek/protocol'
import { OWN_FILES, type OwnFile } from '@odradek/storage'
import { members } from './doc-comments.ts'
import { code, page, table } from './markdown.ts'

const FILE = 'foundation/protocol/src/extensions.ts'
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

function filesTable(folder: OwnFile['folder'], isForSite: boolean): string {
  const files = OWN_FILES.filter((file) => file.folder === folder)
  if (!isForSite)
    return table(
      ['name', 'content', 'without it'],
      files.map((file) => [code(file.name), file.content, file.loss])
    )

  const rows = files.map((file) => [
    code(file.name),
    file.content,
    file.writer,
    file.reader,
    file.loss,
    file.apacheKafka
  ])
  return table(['name', 'content', 'writer', 'reader', 'without it', 'Apache Kafka'], rows)
}

/** Each place where one node depends on an addition in another. */
const EVIDENCE = [
  [
    'the state of a remote store',
    `It asks for the metric ${code(ClusterMetric.STORE)}.`,
    'A response without the entry is ignored. A running broker that does not respond is asked again.'
  ],
  [
    "the cluster's settings, for a joined node",
    'It sends DescribeConfigs, which every broker supports.',
    'Retention and compaction that depend on inherited values wait for a successful response.'
  ],
  [
    'log end offsets, for an election',
    `The heartbeat has the tag ${code(String(ExtensionTag.LOG_ENDS))}.`,
    'If a current heartbeat omits a log, its end offset is unknown, unless the broker has lost the directory.'
  ],
  [
    'the load, for healing and balancing',
    `The heartbeat has the tag ${code(String(ExtensionTag.LOAD_REPORT))}.`,
    'Balancing waits while a partition has no broker that reports its load.'
  ],
  [
    'which brokers another one cannot reach',
    `The heartbeat has the tag ${code(String(ExtensionTag.LINK_REPORT))}.`,
    'The controller fences neither end of a link that only one end reports.'
  ],
  [
    'whether a process has exited',
    `The broker sends its address in ApiVersions, with the tag ${code(String(ExtensionTag.BROKER_PROCESS))}.`,
    "The controller waits for the broker's session to expire."
  ],
  [
    'the generation of a quorum',
    `Requests and responses have the tag ${code(String(ExtensionTag.QUORUM_GENERATION))}.`,
    'The generation is derived from the offset or epoch in the request.'
  ],
  [
    'batches for a repair',
    'It sends Fetch, which every broker supports.',
    'Only the batches in a response count. Apache Kafka returns none above its high watermark.'
  ]
]

const paragraphs = (...texts: string[]): string => texts.join('\n\n')

export function extensionsPage(isForSite: boolean): string {
  const introduction =
    'Clients do not need any of these extensions. They matter to you if you write a proxy, copy log directories, or run Odradek and Apache Kafka in one cluster. Odradek adds no new request types.'
  const scope = `On the site, this page describes each value with its format, its writer and its reader. So do the comments in ${code(`packages/${FILE}`)}.`
  const list: typeof listTable = (name, values) =>
    isForSite ? listTable(name, values) : `${Object.values(values).map(String).map(code).join(', ')}.`

  return page("Extensions to Kafka's protocol and files", isForSite ? introduction : `${introduction}\n${scope}`, {
    'Tagged fields': paragraphs(
      'Apache Kafka skips a tag that it does not know, and never sends one.',
      list('ExtensionTag', ExtensionTag)
    ),
    'Special values': paragraphs(
      'Restores, repairs, delayed delivery and quorum recovery give special values to ordinary fields. For example, a topic that is being restored has a `retention.ms` of about 230,000 years. Apache Kafka refuses the requests of a restore, and stores the control records of delayed delivery without delivering them.',
      ...(isForSite ? [listTable('ExtensionValue', ExtensionValue, [...LABELS, 'Apache Kafka'])] : [])
    ),
    'Settings used as commands': paragraphs(
      'Tools set these dynamic broker settings. Apache Kafka stores them, hides their values, and otherwise ignores them. They are also in the [list of settings](settings.md).',
      list('CommandSetting', CommandSetting)
    ),
    'Metrics in DescribeConfigs': paragraphs(
      `A broker returns these read-only entries only when they are requested by name, such as ${code(METRIC_ENTRY_PREFIX + ClusterMetric.EXTENSIONS)}. Their values are JSON, and reading them requires the DescribeConfigs permission on the cluster. Apache Kafka leaves them out of its response.`,
      list('ClusterMetric', ClusterMetric)
    ),
    'Feature detection between nodes': paragraphs(
      `A node detects extensions from each request or response, and does not cache the capabilities of its peers. A peer can therefore change its version at any restart. A timeout is never taken to mean that an extension is unsupported. Tools ask for the metric ${code(ClusterMetric.EXTENSIONS)}.`,
      ...(isForSite ? [table(['a node needs', 'how it learns that', 'fallback'], EVIDENCE)] : [])
    ),
    'Files in a log directory': paragraphs(
      'Apache Kafka ignores the files in this and the following sections, except that it removes those that end in `.deleted` at startup.',
      filesTable('directory', isForSite)
    ),
    'Files in a partition directory': filesTable('partition', isForSite),
    'Files in the metadata log directory': filesTable('metadata', isForSite)
  })
}
