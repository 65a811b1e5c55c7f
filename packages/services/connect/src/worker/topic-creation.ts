// Creates a source's missing topics from the `topic.creation.*` settings. Without those settings, the broker creates
// the topics if auto-creation is enabled.

import type { NewTopic } from '@odradek/client'
import { ACCEPT_EXISTING, DECLARE, deadLetterTopic, growing } from '@odradek/client/internal'
import { Pattern } from '@odradek/java'
import { countMachines } from '@odradek/placement'
import type { Settings } from '../settings.ts'
import { list, wholeNumber, wholePattern, withPrefix } from '../settings.ts'
import { workerFlag } from '../worker-settings.ts'
import { createAdmin, type TaskHost } from './task.ts'

interface Group {
  readonly name: string
  readonly include: readonly RegExp[]
  readonly exclude: readonly RegExp[]
}

const DEFAULT = 'default'
/** A task starts without a controller. Its first dead letter then declares the topic again. */
const DECLARING = { timeoutMs: 2000 }

export class SourceTopicCreator {
  readonly #host: TaskHost
  readonly #settings: Settings
  readonly #groups: readonly Group[] | undefined
  readonly #known = new Set<string>()

  constructor(host: TaskHost, settings: Settings) {
    this.#host = host
    this.#settings = settings
    const isWanted =
      workerFlag(host.worker, 'topic.creation.enable') && settings['topic.creation.default.partitions'] !== undefined
    const patterns = (name: string, setting: string): RegExp[] =>
      list(settings[`topic.creation.${name}.${setting}`]).map((text) => new Pattern(text).whole)
    this.#groups = isWanted
      ? list(settings['topic.creation.groups']).map((name) => ({
          name,
          include: patterns(name, 'include'),
          exclude: patterns(name, 'exclude')
        }))
      : undefined
  }

  /** True if `ensure` still needs to be called for the topic. */
  isMissing(topic: string): boolean {
    return this.#groups !== undefined && !this.#known.has(topic)
  }

  async ensure(topic: string): Promise<void> {
    await using admin = createAdmin(this.#host, this.#settings)
    if (!(await admin.listTopics()).has(topic)) await admin.createTopics([this.#describe(topic)], ACCEPT_EXISTING)
    this.#known.add(topic)
  }

  #describe(name: string): NewTopic {
    const matches = (patterns: readonly RegExp[]): boolean => patterns.some((pattern) => pattern.test(name))
    const group = this.#groups?.find(({ include, exclude }) => matches(include) && !matches(exclude))
    const groupSettings = (of: string): Settings => withPrefix(this.#settings, `topic.creation.${of}.`)
    const own = group === undefined ? {} : groupSettings(group.name)
    const {
      partitions,
      'replication.factor': replicas,
      include: _,
      exclude: __,
      ...configs
    } = { ...groupSettings(DEFAULT), ...own }
    const number = (text = '-1'): number | undefined => (Number(text) === -1 ? undefined : Number(text))
    return { name, numPartitions: number(partitions), replicationFactor: number(replicas), configs }
  }
}

export function checkTopicCreation(settings: Settings): void {
  for (const group of [DEFAULT, ...list(settings['topic.creation.groups'])]) {
    const prefix = `topic.creation.${group}.`
    for (const name of [`${prefix}partitions`, `${prefix}replication.factor`]) {
      if (Number(settings[name]) !== -1) wholeNumber(settings, name, { byDefault: 1, min: 1 })
    }
    for (const name of [`${prefix}include`, `${prefix}exclude`]) {
      for (const text of list(settings[name])) wholePattern({ [name]: text }, name)
    }
  }
}

/** The default of three replicas is lowered in a smaller cluster. */
export async function createDeadLetterQueue(host: TaskHost, settings: Settings): Promise<void> {
  const name = settings['errors.deadletterqueue.topic.name']?.trim() ?? ''
  if (name === '') return
  await using admin = createAdmin(host, settings)
  if ((await admin.listTopics()).has(name)) return await admin[DECLARE](deadLetterTopic(name), DECLARING)
  const chosen = settings['errors.deadletterqueue.topic.replication.factor']
  const replicas = Number(chosen ?? Math.min(3, countMachines((await admin.describeCluster()).nodes)))
  const replicationFactor = replicas === -1 ? undefined : replicas
  const shape = { numPartitions: 1, replicationFactor, ...(chosen === undefined && growing()) }
  await admin.createTopics([deadLetterTopic(name, shape)], { ifNotExists: true })
}
