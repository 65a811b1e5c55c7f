// odradek topic: ls, describe, create, add-partitions, replicas, delete.

import { counted, topicPartitionKey } from '@odradek/base'
import type { TopicPartitionInfo } from '@odradek/client'
import { TRAITS } from '@odradek/client/internal'
import { readTieredPartitions } from '@odradek/operations/tiers'
import { topicReplicas } from './replicas.ts'
import { type Arguments, outputOption, parsePattern, runVerb, usageError, type Verb } from './support/arguments.ts'
import { adminSettings, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { reportListGap } from './support/list-gap.ts'
import { failureLines } from './support/missing-topic.ts'
import { show } from './support/output.ts'
import { wholeNumber } from './support/positions.ts'
import { salvage } from './topic-salvage.ts'

const dryRun = { 'dry-run': { help: 'validate the request without changing anything' } }

export const topic = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('topic', verbs, args, io)

const ls: Verb = {
  spec: {
    usage: 'topic ls [PATTERN]',
    about: 'Lists topics; PATTERN is a regular expression.',
    options: { ...outputOption, internal: { help: 'include internal topics' } },
    most: 1
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      const pattern = parsePattern(args.rest[0])
      return await show(args, io, async () => {
        const listed = await admin.listTopics({ listInternal: args.has('internal') })
        const names = [...listed.keys()].filter((name) => pattern.test(name)).sort()
        if (names.length === 0) await reportListGap(admin, 'topics', io)
        const { values: described, errors } = await admin.describeTopics(names).outcomes()
        for (const [name, { code, message }] of errors) {
          if (code !== 'UNKNOWN_TOPIC_OR_PARTITION') io.err(`${name} is not listed: ${message}\n`)
        }
        const rows = names.flatMap((name) => {
          const found = described.get(name)
          if (found === undefined) return []
          const { topicId, isInternal, partitions } = found
          return [
            {
              name,
              partitions: partitions.length,
              replicas: Math.max(0, ...partitions.map(({ replicas }) => replicas.length)),
              underReplicated: partitions.filter(({ isr, replicas }) => isr.length < replicas.length).length,
              offline: partitions.filter(({ leader }) => leader === undefined).length,
              topicId,
              isInternal
            }
          ]
        })
        return { rows, columns: ['name', 'partitions', 'replicas'] }
      })
    })
}

const describe: Verb = {
  spec: {
    usage: 'topic describe NAME',
    about: 'Shows the partitions of a topic with their offsets, and the local and remote sizes of tiered partitions.',
    options: outputOption,
    least: 1,
    most: 1
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const [name] = args.rest
      const admin = kafka.admin(await adminSettings(settings))
      return await show(args, io, async () => {
        const found = (await admin.describeTopics([name])).get(name)
        const partitions = found?.partitions ?? []
        const at = (spec: 'earliest' | 'latest') =>
          admin.listOffsets(partitions.map(({ partition }) => ({ topic: name, partition, spec })))
        const [earliest, latest, tiers] = await Promise.all([
          at('earliest').outcomes(),
          at('latest').outcomes(),
          readTieredPartitions(admin, name, partitions)
        ])
        const key = (partition: number): string => topicPartitionKey({ topic: name, partition })
        const rows = partitions.map(({ partition, leader, replicas, isr }: TopicPartitionInfo) => {
          const start = earliest.values.get(key(partition))?.offset
          const end = latest.values.get(key(partition))?.offset
          const tier = tiers.get(partition)
          return {
            partition,
            leader: leader?.id,
            replicas: replicas.map(({ id }) => id),
            isr: isr.map(({ id }) => id),
            start,
            end,
            records: start === undefined || end === undefined ? undefined : end - start,
            ...(tier && { localBytes: tier.localBytes, remoteBytes: tier.remoteBytes })
          }
        })
        const sizes = tiers.size === 0 ? [] : ['localBytes', 'remoteBytes']
        return { rows, columns: ['partition', 'leader', 'replicas', 'isr', 'start', 'end', 'records', ...sizes] }
      })
    })
}

const create: Verb = {
  spec: {
    usage: 'topic create NAME...',
    about: 'Creates topics.',
    options: {
      partitions: { short: 'p', value: 'N', help: "number of partitions (default: the broker's)" },
      replicas: { short: 'r', value: 'N', help: "replication factor (default: the broker's)" },
      config: { short: 'c', value: 'KEY=VALUE', isMany: true, help: 'set a topic-level setting; can be repeated' },
      'if-not-exists': { help: 'accept an existing topic, and apply --config to the settings that it inherits' },
      ...dryRun
    },
    least: 1,
    most: Number.POSITIVE_INFINITY
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const wanted = {
        numPartitions: args.number('partitions', 1),
        replicationFactor: args.number('replicas', 1),
        configs: args.pairs('config')
      }
      const admin = kafka.admin(await adminSettings(settings))
      const made = admin.createTopics(
        args.rest.map((name) => ({ name, ...wanted, [TRAITS]: { declared: null } })),
        { validateOnly: args.has('dry-run'), ifNotExists: args.has('if-not-exists') }
      )
      const { values, errors } = await made.outcomes()
      for (const { name, isNew } of values.values()) {
        if (isNew) io.out(`${args.has('dry-run') ? 'would create' : 'created'} ${name}\n`)
      }
      for (const [name, error] of errors) io.err(`${name}: ${error.message} (${error.code})\n`)
      return errors.size === 0 ? 0 : 1
    })
}

const addPartitions: Verb = {
  spec: {
    usage: 'topic add-partitions NAME TOTAL',
    about: 'Increases the number of partitions to TOTAL. This changes which partition each key maps to.',
    options: dryRun,
    least: 2,
    most: 2
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const [name, text] = args.rest
      const total = wholeNumber(text)
      if (!(total >= 1)) throw usageError(`TOTAL must be a positive integer, not ${text}`)
      await kafka
        .admin(await adminSettings(settings))
        .createPartitions({ [name]: total }, { validateOnly: args.has('dry-run') })
      io.out(`${name} ${args.has('dry-run') ? 'would have' : 'has'} ${counted(total, 'partition')}\n`)
      return 0
    })
}

const remove: Verb = {
  spec: {
    usage: 'topic delete NAME...',
    about: 'Deletes topics and all their records.',
    options: dryRun,
    least: 1,
    most: Number.POSITIVE_INFINITY
  },
  run: (args, io) =>
    withKafka(
      args,
      io,
      async (kafka, settings) => await removeAll(args, io, kafka.admin(await adminSettings(settings)))
    )
}

async function removeAll(args: Arguments, io: CommandIo, admin: import('@odradek/client').Admin): Promise<number> {
  const isDry = args.has('dry-run')
  const outcomes = isDry
    ? await admin.describeTopics(args.rest).outcomes()
    : await admin.deleteTopics(args.rest).outcomes()
  for (const name of outcomes.values.keys()) io.out(`${isDry ? 'would delete' : 'deleted'} ${name}\n`)
  for (const line of await failureLines(outcomes.errors, admin)) io.err(`${line}\n`)
  return outcomes.errors.size === 0 ? 0 : 1
}

export const verbs: Readonly<Record<string, Verb>> = {
  ls,
  describe,
  create,
  'add-partitions': addPartitions,
  replicas: topicReplicas,
  delete: remove,
  salvage
}
