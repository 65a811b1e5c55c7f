// Reads the topics, queues and schemas of a TypeScript or JavaScript module. The module is loaded in a thread without
// network access, so it cannot write to a cluster or a registry, and the caller's module cache is not affected.
import { pathToFileURL } from 'node:url'
import { errorText, QUEUE_OPTIONS, SCHEMA_COLLECTOR } from '@odradek/base'
import { runOffline } from '@odradek/world/offline-thread'
import { type Declarations, NOTHING, type Place, type Problem } from '../declarations.ts'
import { ExportFinder, type Exports } from './export-finder.ts'
import { toQueue, toTopic } from './objects.ts'

const TIMEOUT_MS = 60_000
/** An iterator may be infinite, and a getter may return a new object each time. */
const LIMITS = { itemsMax: 100_000, objectsMax: 1_000_000 }

export interface Module {
  /** The path as the user typed it. */
  readonly file: string
  readonly path: string
  readonly text: string
  readonly env: Readonly<Record<string, string | undefined>>
}

/** Adds errors to `problems`. */
export async function readModule({ file, path, text, env }: Module, problems: Problem[]): Promise<Declarations> {
  const url = pathToFileURL(path).href
  const data = { url, queueKey: QUEUE_OPTIONS, collectorKey: SCHEMA_COLLECTOR, ...LIMITS }

  let found: Exports
  try {
    found = await runOffline(ExportFinder, { data, env, timeoutMs: TIMEOUT_MS, installationUrl: import.meta.url })
  } catch (error) {
    const line = Number.parseInt((error as Error).stack?.split(`${url}:`)[1] ?? '', 10) || undefined
    problems.push({ place: { file, line }, text: `the module cannot be loaded: ${describeFailure(error)}` })
    return NOTHING
  }

  if (found.topics.length + found.queues.length + found.subjects.length === 0) {
    problems.push({
      place: { file },
      text: ['the module exports no topic() and no queue', ...found.skipped].join('; ')
    })
  }

  const lines = text.split('\n')
  const findPlace = (name: string): Place => {
    const index = lines.findIndex((line) => ["'", '"', '`'].some((quote) => line.includes(quote + name + quote)))
    return { file, line: index < 0 ? undefined : index + 1 }
  }
  return {
    ...NOTHING,
    skipped: found.skipped.map((why) => ({ place: { file }, text: why })),
    topics: found.topics.map((topic) => toTopic(topic, findPlace(topic.name), problems)),
    queues: found.queues.map((queue) => toQueue(queue, findPlace(queue.name), problems)),
    subjects: found.subjects.map(({ subject, isNormalized, ...schema }) => {
      return {
        name: subject,
        place: findPlace(subject.replace(/-(key|value)$/, '')),
        schema,
        isNormalized,
        isFromSerde: true
      }
    })
  }
}

function describeFailure(error: unknown): string {
  const { code } = Object(error) as { code?: string }
  const text = errorText(error)

  if (code === 'ENETDOWN') return `${text}. Declare topics in a module that only defines them`
  const needsCompiler = /^ERR_(UNSUPPORTED_(TYPESCRIPT_SYNTAX|NODE_MODULES)|UNKNOWN_FILE_EXTENSION)/.test(code ?? '')
  return needsCompiler ? `${text}. Pass the compiled JavaScript instead` : text
}
