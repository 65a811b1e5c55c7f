// odradek group: ls, describe, reset, replay, delete.

import { topicPartitionKey } from '@odradek/base'
import type { Admin, ReplayResult, TopicPartition } from '@odradek/client'
import {
  alterOffsets,
  checkMove,
  describeGroup,
  firstCause,
  type ResetTarget,
  resetTargets
} from '@odradek/operations/groups'
import { requireNoQueueGroups } from '@odradek/operations/queues'
import { groupListing } from './group-describe.ts'
import { type Arguments, outputOption, parsePattern, runVerb, usageError, type Verb } from './support/arguments.ts'
import { adminSettings, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { reportListGap } from './support/list-gap.ts'
import { outputForm, print, show } from './support/output.ts'
import { normalizePosition, parseTime, rejectTimestampAsOffset, warnTo, wholeNumber } from './support/positions.ts'

export const group = (args: readonly string[], io: CommandIo): Promise<number> => runVerb('group', verbs, args, io)

const ls: Verb = {
  spec: {
    usage: 'group ls [PATTERN]',
    about: 'Lists groups of every kind; PATTERN is a regular expression.',
    options: outputOption,
    most: 1
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      const pattern = parsePattern(args.rest[0])
      return await show(args, io, async () => {
        const groups = (await admin.listGroups()).filter(({ groupId }) => pattern.test(groupId))
        if (groups.length === 0) await reportListGap(admin, 'groups', io)
        const rows = groups.map(({ groupId, type, groupState, protocol }) => ({
          group: groupId,
          type,
          state: groupState,
          protocol
        }))
        return { rows, columns: ['group', 'type', 'state'] }
      })
    })
}

const describe: Verb = {
  spec: {
    usage: 'group describe ID',
    about: 'Shows the committed offset, lag and assigned member of each partition, for any type of group.',
    options: outputOption,
    least: 1,
    most: 1
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const [groupId] = args.rest
      const admin = kafka.admin(await adminSettings(settings))
      return await show(args, io, () => groupListing(admin, groupId))
    })
}

const reset: Verb = {
  spec: {
    usage: 'group reset ID --topic TOPIC --to WHERE',
    about:
      'Resets the committed offsets of any type of group. The group must have no active members. WHERE is start, end, a number or @TIME (ms or ISO 8601).',
    options: {
      topic: { short: 't', value: 'TOPIC', isMany: true, help: 'only this topic; TOPIC:N is one partition' },
      to: { value: 'WHERE', choices: ['start', 'end'], help: 'start, end, N or @TIME' },
      'dry-run': { help: 'show the changes without applying them' },
      output: outputOption.output
    },
    least: 1,
    most: 1
  },
  run: (args, io) =>
    withKafka(
      args,
      io,
      async (kafka, settings) => await resetOffsets(args, io, kafka.admin(await adminSettings(settings)))
    )
}

async function resetOffsets(args: Arguments, io: CommandIo, admin: Admin): Promise<number> {
  const [groupId] = args.rest
  const form = outputForm(args, io)
  const to = normalizePosition(args.text('to') ?? '')
  if (!args.has('to') || args.texts('topic').length === 0) throw usageError(`usage: odradek ${reset.spec.usage}`)
  const partitions = (await Promise.all(args.texts('topic').map((text) => parsePartitions(text, admin)))).flat()
  const where = to.startsWith('@') ? { timestamp: parseTime(to.slice(1), '--to @TIME', warnTo(io)) } : to
  const found = await targets(partitions, where, { admin, io })
  const rows = found.map(({ topic, partition, offset }) => ({ topic, partition, offset }))

  const warning = await checkMove(admin, { groupId, targets: found, isToStart: to === 'start' })
  if (warning !== undefined) io.err(`${warning}\n`)
  if (!args.has('dry-run')) await alterOffsets(admin, groupId, rows)
  print({ rows, columns: ['topic', 'partition', 'offset'] }, form, io)
  if (args.has('dry-run')) io.err('nothing was changed (--dry-run)\n')
  return 0
}

async function parsePartitions(text: string, admin: Admin): Promise<TopicPartition[]> {
  const [, name, only] = /^(.*?)(?::(\d+))?$/.exec(text) as RegExpExecArray
  if (only !== undefined) return [{ topic: name, partition: Number(only) }]
  const found = (await admin.describeTopics([name])).get(name)
  return (found?.partitions ?? []).map(({ partition }) => ({ topic: name, partition }))
}

async function targets(
  partitions: readonly TopicPartition[],
  to: string | { readonly timestamp: number },
  { admin, io }: { readonly admin: Admin; readonly io: CommandIo }
): Promise<readonly ResetTarget[]> {
  if (to === 'start' || to === 'end' || typeof to === 'object') return await resetTargets(admin, partitions, to)
  const wanted = wholeNumber(to)
  if (Number.isNaN(wanted)) throw usageError(`--to must be start, end, a number or @TIME, not ${to}`)
  const found = await resetTargets(admin, partitions, { offset: wanted })
  for (const { end } of found) rejectTimestampAsOffset(wanted, [end], '--to')
  for (const one of found) {
    if (one.offset !== wanted) {
      io.err(`${topicPartitionKey(one)} has no offset ${wanted}: ${one.offset} is the nearest\n`)
    }
  }
  return found
}

const replay: Verb = {
  spec: {
    usage: 'group replay ID --topic TOPIC',
    about:
      "Replays a group's dead letters to that group alone. They arrive after newer records of their keys, and can overwrite newer data. Run it again to resume an interrupted replay.",
    options: {
      topic: { short: 't', value: 'TOPIC', help: 'the dead letter topic' },
      'dry-run': { help: 'count the dead letters without replaying them' }
    },
    least: 1,
    most: 1
  },
  run: (args, io) => {
    const [groupId] = args.rest
    const topic = args.text('topic')
    if (topic === undefined) throw usageError(`usage: odradek ${replay.spec.usage}`)

    const dryRun = args.has('dry-run')
    return withKafka(args, io, async (kafka) => {
      try {
        const result = await kafka.replayDeadLetters(topic, { groupId, dryRun, signal: io.signal })
        const done = `${dryRun ? 'would replay' : 'replayed'} to ${groupId}`
        io.out(`${done}: ${result.replayed}; other records: ${result.skipped}\n`)
        printPositions('may have been sent by an earlier replay', result.mayRepeat, io)
        printPositions('too large to replay, so resend them in the console', result.tooLarge, io)

        const { checkReplayGroup } = await import('@odradek/client/internal')
        const warning = result.replayed === 0 && (await checkReplayGroup(kafka.admin(), { groupId, signal: io.signal }))
        if (warning) io.err(`${warning}\n`)
        return result.tooLarge.length === 0 ? 0 : 1
      } catch (error) {
        if (!dryRun) io.err('The replay stopped. The same command resumes it, and lists what it may repeat.\n')
        if (io.signal.aborted) return 1
        throw error
      }
    })
  }
}

function printPositions(label: string, positions: ReplayResult['mayRepeat'], io: CommandIo): void {
  const listed = positions.map(({ partition, offset }) => `${partition}:${offset}`)
  if (listed.length > 0) io.err(`${label} (partition:offset): ${listed.join(' ')}\n`)
}

const remove: Verb = {
  spec: {
    usage: 'group delete ID...',
    about: 'Deletes groups that have no members, with their offsets.',
    options: { 'dry-run': { help: 'validate the request without changing anything' } },
    least: 1,
    most: Number.POSITIVE_INFINITY
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const admin = kafka.admin(await adminSettings(settings))
      await requireNoQueueGroups(admin, args.rest)
      const isDry = args.has('dry-run')
      const { values, errors } = isDry
        ? await simulateDeletion(admin, args.rest)
        : await admin.deleteConsumerGroups(args.rest).outcomes()
      for (const name of values.keys()) io.out(`${isDry ? 'would delete' : 'deleted'} ${name}\n`)
      for (const [name, error] of errors) io.err(`${name}: ${error.message} (${error.code})\n`)
      return errors.size === 0 ? 0 : 1
    })
}

/** Simulates the deletion for a dry run, and returns the same errors as a real deletion. */
async function simulateDeletion(admin: Admin, groupIds: readonly string[]) {
  const [values, errors] = [new Map<string, unknown>(), new Map<string, { message: string; code: string }>()]
  for (const groupId of groupIds) {
    try {
      const { members } = await describeGroup(admin, groupId)
      if (members.length === 0) values.set(groupId, undefined)
      else errors.set(groupId, { message: `It has ${members.length} member(s)`, code: 'NON_EMPTY_GROUP' })
    } catch (error) {
      errors.set(groupId, firstCause(error))
    }
  }
  return { values, errors }
}

export const verbs: Readonly<Record<string, Verb>> = { ls, describe, reset, replay, delete: remove }
