// Suggests odradek.cores, once, when a single broker's event loop stays saturated while other cores are idle.
import { availableParallelism, cpus } from 'node:os'
import { performance } from 'node:perf_hooks'
import type { Logger } from '@odradek/world'

const SAMPLE_MS = 10_000
const CONSECUTIVE_SAMPLES = 3
const BUSY_SHARE = 0.9
const IDLE_CORES_MIN = 0.75

/** The times are cumulative, measured from an arbitrary starting point. */
export interface Usage {
  readonly nowMs: number
  readonly loopBusyMs: number
  readonly processMs: number
  readonly machineIdleMs: number
  /** The cores that the process may use. */
  readonly cores: number
}

function measureUsage(): Usage {
  const { user, system } = process.cpuUsage()
  return {
    nowMs: performance.now(),
    loopBusyMs: performance.eventLoopUtilization().active,
    processMs: (user + system) / 1000,
    machineIdleMs: cpus().reduce((sum, { times }) => sum + times.idle, 0),
    cores: availableParallelism()
  }
}

export function watchSaturation(logger: Pick<Logger, 'log'>, measure = measureUsage): () => void {
  let before: Usage | undefined
  let consecutive = 0
  const timer = setInterval(() => {
    const now = measure()
    consecutive = before !== undefined && isSaturated(before, now) ? consecutive + 1 : 0
    before = now
    if (consecutive < CONSECUTIVE_SAMPLES) return
    clearInterval(timer)
    logger.log(
      'WARN',
      'kafka.server.Cores',
      `The event loop of this broker has been saturated for ${(CONSECUTIVE_SAMPLES * SAMPLE_MS) / 1000} s while other cores are idle. ` +
        'Set odradek.cores=all (odradek start --cores all) to run a broker on each core, on additional ports'
    )
  }, SAMPLE_MS).unref()
  return () => clearInterval(timer)
}

function isSaturated(before: Usage, now: Usage): boolean {
  const share = (name: keyof Usage): number => (now[name] - before[name]) / (now.nowMs - before.nowMs)
  // A container cannot use the host's idle cores beyond its CPU quota.
  const idleCores = Math.min(share('machineIdleMs'), now.cores - Math.max(1, share('processMs')))
  return share('loopBusyMs') >= BUSY_SHARE && idleCores >= IDLE_CORES_MIN
}
