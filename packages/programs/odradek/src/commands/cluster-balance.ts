// odradek cluster balance: shows the planned moves with their reasons, and runs them as a task.
import { counted } from '@odradek/base'
import type { BalancePlan } from '@odradek/operations'
import { outputOption, usageError, type Verb } from './support/arguments.ts'
import type { CommandIo } from './support/io.ts'
import { outputForm, print } from './support/output.ts'
import { wholeNumber } from './support/positions.ts'

export const balance: Verb = {
  spec: {
    usage: 'cluster balance',
    about:
      "Reassigns partitions so that data and traffic are spread evenly across all brokers, including new ones, and across each broker's disks.",
    options: {
      'dry-run': { help: 'show the planned reassignments without applying them' },
      without: {
        value: 'BROKER',
        isMany: true,
        help: 'drain this node, including all its cores, by moving its partitions to the other nodes'
      },
      throttle: {
        value: 'BYTES',
        help: 'limit replication to this many bytes per second per broker (default: no limit)'
      },
      measure: { value: 'SECONDS', help: 'how long to measure the traffic first (default: 2)' },
      ...outputOption
    }
  },
  async run(args, io) {
    const without = args.texts('without').map((text) => {
      const id = wholeNumber(text)
      if (Number.isNaN(id)) throw usageError(`--without must be the id of a broker, not ${text}`)
      return id
    })
    const [throttle, form, isDry] = [args.number('throttle', 1), outputForm(args, io), args.has('dry-run')]
    const measureMs = (args.number('measure', 0) ?? 2) * 1000
    const { planBalancing, requireTaskPermission } = await import('@odradek/operations/tasks')
    const { runWithBar, withClients } = await import('./support/run-task.ts')
    return await withClients(args, io, async (clients) => {
      const task = await planBalancing(clients, { without: new Set(without), measureMs, signal: io.signal })
      const verb = isDry ? 'would' : 'will'
      printMoves(task.plan.moves, `${verb} change replicas`, form, io)
      printMoves(task.plan.diskMoves, `${verb} change disks`, form, io)
      for (const warning of task.warnings) io.err(`WARNING: ${warning}\n`)

      if (!isDry) {
        await requireTaskPermission(clients, task)
        return await runWithBar(task, throttle, io)
      }
      if (task.steps.length === 0) io.err(`${task.result}\n`)
      else if (task.moves.length > task.plan.moves.length)
        io.err('The command would first wait for the reassignments in progress.\n')
      return 0
    })
  }
}

function printMoves(
  moves: BalancePlan['moves' | 'diskMoves'],
  what: string,
  form: ReturnType<typeof outputForm>,
  io: CommandIo
): void {
  const rows = moves.map((move) => {
    const { topic, partition, from, to, bytes, reason } = move
    return { topic, partition, ...('brokerId' in move ? { broker: move.brokerId } : {}), from, to, bytes, reason }
  })
  if (rows.length === 0) return
  const size = formatSize(rows.reduce((sum, { bytes }) => sum + bytes, 0))
  print(
    { rows, columns: Object.keys(rows[0]), title: `${counted(rows.length, 'partition')} ${what}, ${size} to copy` },
    form,
    io
  )
}

function formatSize(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB']
  const power = bytes < 1000 ? 0 : Math.min(Math.floor(Math.log10(bytes) / 3), units.length - 1)
  return `${(bytes / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`
}
