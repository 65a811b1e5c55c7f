// Shows the plan of a task, and runs it with a progress bar until it finishes or Ctrl-C cancels it.
import {
  requireMajority,
  requireTaskPermission,
  runTask,
  type Task,
  type TaskClients,
  type TaskProgress
} from '@odradek/operations/tasks'
import { createNodeWorld } from '@odradek/world/node'
import type { Arguments } from './arguments.ts'
import { adminSettings, withKafka } from './connect.ts'
import type { CommandIo } from './io.ts'
import { outputForm, print } from './output.ts'
import { createProgressBar } from './progress.ts'

export function withClients(args: Arguments, io: CommandIo, use: (clients: TaskClients) => Promise<number>) {
  return withKafka(args, io, async (kafka, settings) => {
    const world = io.world ?? createNodeWorld({ logLevel: 'OFF' })
    const clients = { admin: kafka.admin(await adminSettings(settings)), world }
    await requireMajority(clients)
    return await use(clients)
  })
}

export function planAndRunTask(args: Arguments, io: CommandIo, plan: (clients: TaskClients) => Promise<Task>) {
  const [throttle, form] = [args.number('throttle', 1), outputForm(args, io)]
  return withClients(args, io, async (clients) => {
    const task = await plan(clients)
    const rows = task.moves.map(({ topic, partition, from, to, bytes }) => ({ topic, partition, from, to, bytes }))
    if (rows.length > 0 && (args.has('dry-run') || args.has('output')))
      print({ rows, columns: ['topic', 'partition', 'from', 'to', 'bytes'] }, form, io)
    for (const warning of task.warnings) io.err(`WARNING: ${warning}\n`)
    if (task.note !== undefined) io.err(`${task.note}\n`)
    if (args.has('dry-run')) {
      io.err(`${task.steps.map(({ text }, index) => `${index + 1}. ${text}\n`).join('')}Nothing was changed.\n`)
      return 0
    }
    await requireTaskPermission(clients, task)
    return await runWithBar(task, throttle, io)
  })
}

export async function runWithBar(task: Task, throttle: number | undefined, io: CommandIo): Promise<number> {
  const { say, show } = createProgressBar(io)
  let last: TaskProgress | undefined
  const onProgress = (progress: TaskProgress): void => {
    const { step, share, leftMs, obstacle } = progress
    if (step !== last?.step) say(step)
    if (obstacle !== undefined && obstacle !== last?.obstacle) say(obstacle)
    last = progress
    if (share !== undefined) show({ share, leftMs })
  }
  try {
    await runTask(task, { signal: io.signal, throttle, onProgress })
  } catch (error) {
    say('Completed steps are kept. Run the same command again to continue.')
    if (error !== io.signal.reason) throw error
    return 1
  }
  say(task.result)
  return 0
}
