// odradek streams describe: prints the topology of a program, like its `describe()`.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { TopologyDescription } from '@odradek/streams'
import { runVerb, usageError, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'

export const streams = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('streams', verbs, args, io)

interface TopologySource {
  readonly build?: () => TopologySource
  readonly describe?: () => TopologyDescription
}

/** Renders a Mermaid flowchart, for Markdown pages and mermaid.live. */
function drawTopology({ subtopologies }: TopologyDescription): string {
  const lines = ['flowchart TB']
  const ids = new Map(
    subtopologies.flatMap(({ nodes }) => nodes.map(({ name }) => name)).map((name, index) => [name, `n${index}`])
  )
  const topics = new Map<string, string>()
  const text = (words: string): string => `"${words.replaceAll('"', '#quot;')}"`
  const topicId = (name: string): string => {
    const id = topics.get(name) ?? `t${topics.size}`
    if (!topics.has(name)) lines.push(`  ${id}[/${text(name)}/]`)
    topics.set(name, id)
    return id
  }
  for (const { id, nodes } of subtopologies) {
    lines.push(`  subgraph s${id} [${text(`Subtopology ${id}`)}]`)
    for (const { name, stores = [] } of nodes) {
      lines.push(`    ${ids.get(name)}(${text(name)})`)
      for (const store of stores)
        lines.push(`    s${id}-${store.replaceAll(/\W/g, '-')}[(${text(store)})] --- ${ids.get(name)}`)
    }
    lines.push('  end')
  }
  for (const { name, successors, topics: read = [], topic } of subtopologies.flatMap(({ nodes }) => nodes)) {
    for (const next of successors) lines.push(`  ${ids.get(name)} --> ${ids.get(next)}`)
    for (const each of typeof read === 'string' ? [read] : read) lines.push(`  ${topicId(each)} --> ${ids.get(name)}`)
    if (topic !== undefined) lines.push(`  ${ids.get(name)} --> ${topicId(topic)}`)
  }
  return `${lines.join('\n')}\n`
}

const describe: Verb = {
  spec: {
    usage: 'streams describe FILE [EXPORT]',
    about:
      'Prints the topology that a module exports: a Topology, a StreamsBuilder, or a function that returns one. Default: its default export.',
    options: { picture: { help: 'print a Mermaid flowchart instead of text' } },
    least: 1,
    most: 2
  },
  async run(args, io) {
    const [file, name = 'default'] = args.rest
    const module = (await import(pathToFileURL(resolve(file)).href)) as Record<
      string,
      TopologySource | (() => TopologySource | Promise<TopologySource>) | undefined
    >
    const found = module[name]
    const made = typeof found === 'function' ? await found() : found
    const topology = made?.build?.() ?? made
    if (topology?.describe === undefined)
      throw usageError(
        `${file} exports no topology as ${name}: it exports ${Object.keys(module).join(', ') || 'nothing'}`
      )
    const description = topology.describe()
    io.out(args.has('picture') ? drawTopology(description) : String(description))
    return 0
  }
}

export const verbs: Readonly<Record<string, Verb>> = { describe }
