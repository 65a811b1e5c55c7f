// odradek cluster balance: shows the planned moves, runs them in portions and waits for the end. The throttle applies while replicas are
// moving.
import { setTimeout } from 'node:timers/promises'
import { counted } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { type Move, planMoves } from '@odradek/operations/balance'
import { outputOption, usageError, type Verb } from './support/arguments.ts'
import { adminSettings, withKafka } from './support/connect.ts'
import type { CommandIo } from './support/io.ts'
import { outputForm, print } from './support/output.ts'
import { wholeNumber } from './support/positions.ts'

/** The number of partitions that move at the same time: few, so that each completes soon. */
const PORTION = 20
const LOOK_MS = 500
const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']
const THROTTLED = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas']

export const balance: Verb = {
  spec: {
    usage: 'cluster balance',
    about:
      'Moves partitions until all brokers have about the same number of them and lead as many. A new broker gets its share.',
    options: {
      'dry-run': { help: 'show what would move, change nothing' },
      without: { value: 'BROKER', isMany: true, help: 'a broker to empty: its partitions move to the others' },
      throttle: { value: 'BYTES', help: 'bytes that each broker may copy per second (default: no limit)' },
      ...outputOption
    }
  },
  run: (args, io) =>
    withKafka(args, io, async (kafka, settings) => {
      const without = args.texts('without').map((text) => {
        const id = wholeNumber(text)
        if (Number.isNaN(id)) throw usageError(`--without must be the id of a broker, not ${text}`)
        return id
      })
      const throttle = args.number('throttle', 1)
      const admin = kafka.admin(await adminSettings(settings))
      const isDry = args.has('dry-run')
      if (!isDry && !(await untilMoved(admin, io, 'moves that were already running'))) return stopped(io)
      const moves = await planMoves(admin, new Set(without))
      if (moves.length === 0) {
        if (!isDry && throttle !== undefined) await removeThrottle(admin)
        io.err('The cluster is balanced: nothing moves.\n')
        return 0
      }
      const bytes = moves.reduce((sum, move) => sum + move.bytes, 0)
      const title = `${counted(moves.length, 'partition')} ${isDry ? 'would' : 'will'} change replicas, ${formatSize(bytes)} to copy`
      print(
        { rows: moves.map((move) => ({ ...move })), columns: ['topic', 'partition', 'from', 'to', 'bytes'], title },
        outputForm(args, io),
        io
      )
      return isDry ? 0 : await moveAll(admin, moves, throttle, io)
    })
}

async function moveAll(
  admin: Admin,
  moves: readonly Move[],
  throttle: number | undefined,
  io: CommandIo
): Promise<number> {
  if (throttle !== undefined) await setRates(admin, moves, throttle)
  for (let done = 0; done < moves.length; done += PORTION) {
    const portion = moves.slice(done, done + PORTION)
    if (throttle !== undefined) await throttleOnly(admin, portion, moves.slice(Math.max(done - PORTION, 0), done))
    await admin.alterPartitionReassignments(
      portion.map(({ topic, partition, to }) => ({ topic, partition, targetReplicas: to }))
    )
    if (
      !(await untilMoved(
        admin,
        io,
        `${Math.min(done + PORTION, moves.length)} of ${counted(moves.length, 'partition')}`
      ))
    )
      return stopped(io)
  }
  if (throttle !== undefined) await removeThrottle(admin)
  const { errors } = await admin.electLeaders('PREFERRED', moves).outcomes()
  const failed = [...errors.values()].find(({ code }) => code !== 'ELECTION_NOT_NEEDED')
  if (failed !== undefined) io.err(`Leaders change later by themselves: ${failed.message}\n`)
  io.err('The cluster is balanced.\n')
  return 0
}

/** Waits for the moves and prints their number after each change. False when the user ends the command. */
async function untilMoved(admin: Admin, io: CommandIo, what: string): Promise<boolean> {
  for (let before = 0; ; ) {
    const { size } = await admin.listPartitionReassignments()
    if (size === 0) {
      if (before > 0) io.err(`${what}: done\n`)
      return true
    }
    if (size !== before) io.err(`${what}: ${size} still copying\n`)
    before = size
    await setTimeout(LOOK_MS, undefined, { signal: io.signal }).catch(() => {})
    if (io.signal.aborted) return false
  }
}

function stopped(io: CommandIo): number {
  io.err(
    'Running copies continue, with their throttle. Run the same command again to continue, or kafka-reassign-partitions --list to see them.\n'
  )
  return 1
}

async function setRates(admin: Admin, moves: readonly Move[], bytesPerSecond: number): Promise<void> {
  const ops = RATES.map((name) => ({ name, value: bytesPerSecond }))
  const involved = new Set(moves.flatMap(({ from, to }) => [...from, ...to]))
  const brokers = (await admin.describeCluster()).nodes.filter(({ id }) => involved.has(id))
  await admin.incrementalAlterConfigs(brokers.map(({ id }) => ({ type: 'BROKER' as const, name: String(id), ops })))
}

/** The traffic of a throttled replica counts even when it is in sync, so only the partitions that move now are throttled. */
async function throttleOnly(admin: Admin, moving: readonly Move[], moved: readonly Move[]): Promise<void> {
  const topics = new Set([...moved, ...moving].map(({ topic }) => topic))
  const changes = Array.from(topics, (name) => {
    const own = moving.filter(({ topic }) => topic === name)
    const sources = own.flatMap(({ partition, from }) => from.map((id) => `${partition}:${id}`))
    const targets = own.flatMap(({ partition, from, to }) =>
      to.filter((id) => !from.includes(id)).map((id) => `${partition}:${id}`)
    )
    const ops = [sources, targets].map((replicas, side) =>
      replicas.length === 0
        ? { name: THROTTLED[side], op: 'DELETE' as const }
        : { name: THROTTLED[side], value: replicas.join() }
    )
    return { type: 'TOPIC' as const, name, ops }
  })
  await admin.incrementalAlterConfigs(changes)
}

/** Looks at all topics and brokers, because an interrupted run may have throttled some that have no moves left. */
async function removeThrottle(admin: Admin): Promise<void> {
  const ops = (names: readonly string[]) => names.map((name) => ({ name, op: 'DELETE' as const }))
  const topics = [...(await admin.listTopics({ listInternal: true })).keys()].map((name) => ({
    type: 'TOPIC' as const,
    name
  }))
  const throttled = [...(await admin.describeConfigs(topics)).values()].filter(({ entries }) =>
    THROTTLED.some((name) => entries.get(name)?.value)
  )
  const { nodes } = await admin.describeCluster()
  await admin.incrementalAlterConfigs([
    ...nodes.map(({ id }) => ({ type: 'BROKER' as const, name: String(id), ops: ops(RATES) })),
    ...throttled.map(({ name }) => ({ type: 'TOPIC' as const, name, ops: ops(THROTTLED) }))
  ])
}

function formatSize(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB']
  const power = bytes < 1000 ? 0 : Math.min(Math.floor(Math.log10(bytes) / 3), units.length - 1)
  return `${(bytes / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`
}
