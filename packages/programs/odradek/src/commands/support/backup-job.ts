// Shared setup for `odradek backup` and `odradek restore`: the location, the connection, progress and cancellation.
import { addAbortListener } from 'node:events'
import { resolve, sep } from 'node:path'
import { type Job, openArchive, type Reporter } from '@odradek/backup'
import { Admin, openCluster } from '@odradek/client/internal'
import { createNodeWorld } from '@odradek/world/node'
import { type Arguments, usageError } from './arguments.ts'
import { adminSettings, createLogger, withKafka } from './connect.ts'
import type { CommandIo } from './io.ts'
import { createProgressBar } from './progress.ts'

/** Long enough for a call to survive a leader election during a long copy. */
const CALL_TIMEOUT_MS = 60_000

export function createReporter(io: CommandIo): Reporter & { clear(): void } {
  const { clear, say, show } = createProgressBar(io)
  let begun = { step: '', atMs: 0, done: 0 }
  return {
    clear,
    warn: say,
    note: say,
    progress(step, { done, total }) {
      if (step !== begun.step || done <= begun.done) begun = { step, atMs: Date.now(), done }
      // Exclude the work of an earlier run from the speed estimate.
      const leftMs = ((Date.now() - begun.atMs) * (total - done)) / (done - begun.done)
      if (done === total) clear()
      else if (done > begun.done) show({ label: step, share: done / total, leftMs })
    }
  }
}

export async function withArchive(
  args: Arguments,
  io: CommandIo,
  use: (job: Pick<Job, 'archive' | 'reporter'>) => Promise<number>
): Promise<number> {
  const [given] = args.rest
  const isBucket = /^s3:\/\/[^/]/.test(given)
  if (!isBucket && (given === '' || /^\w\w+:\//.test(given)))
    throw usageError(`The location must be a folder or s3://BUCKET/PREFIX, not "${given}"`)
  const world = createNodeWorld({ logger: createLogger(io), onHalt: () => {} })
  const ended = new AbortController()
  const location = isBucket ? given : resolve(io.cwd, given).split(sep).join('/')
  const archive = openArchive(world, location, AbortSignal.any([io.signal, ended.signal]))
  const reporter = createReporter(io)
  try {
    return await use({ archive, reporter })
  } catch (error) {
    reporter.clear()
    if (!io.signal.aborted) throw error
    io.err('Stopped. Run the same command again to continue.\n')
    return 1
  } finally {
    ended.abort()
  }
}

export function withJob(args: Arguments, io: CommandIo, use: (job: Job) => Promise<number>): Promise<number> {
  return withArchive(args, io, (stored) =>
    withKafka(args, io, async (_kafka, settings, brokers) => {
      const timeoutMs = Number(settings['default.api.timeout.ms'])
      const own = { 'bootstrap.servers': brokers, 'default.api.timeout.ms': Math.max(timeoutMs, CALL_TIMEOUT_MS) }
      const cluster = openCluster({ ...(await adminSettings(settings)), ...own }, createLogger(io))
      await using admin = new Admin(cluster)
      using _cancelling = addAbortListener(io.signal, () => cluster.close())
      await admin.describeCluster({ timeoutMs })
      return await use({ ...stored, cluster, admin })
    })
  )
}
