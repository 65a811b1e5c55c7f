// For code whose crash safety depends on the order of its disk calls. Each call takes one event loop iteration, so a
// call that is not awaited overlaps the next call or outlives the work.
import assert from 'node:assert/strict'
import type { Disk } from '@odradek/world'

export interface SerialDisk {
  readonly disk: Disk
  /**
   * Returns the calls of `work`, such as `rename /a`, and its error. It asserts that no change overlaps another call.
   * `failing` is the index of a call, or a pattern of the calls, that fail with EIO.
   */
  trace(work: () => Promise<unknown>, failing?: number | RegExp): Promise<{ calls: string[]; error: unknown }>
}

const READS = /^(exists|stat|readdir|readFile) /

export function serialDisk(inner: Disk): SerialDisk {
  let run: { calls: string[]; running: string[]; overlaps: string[]; failing: number | RegExp } | undefined
  const perform = async (call: string, apply: () => Promise<unknown>): Promise<unknown> => {
    if (run === undefined) return apply()
    const { calls, running, overlaps, failing } = run
    for (const other of running) {
      if (!READS.test(call) || !READS.test(other)) overlaps.push(`${call} during ${other}`)
    }
    const fails = typeof failing === 'number' ? failing === calls.length : failing.test(call)
    calls.push(call)
    running.push(call)
    try {
      await new Promise(setImmediate)
      if (fails) throw Object.assign(new Error(`planned failure of ${call}`), { code: 'EIO' })
      return await apply()
    } finally {
      running.splice(running.indexOf(call), 1)
    }
  }
  const wrap = <T extends object>(target: T, path?: unknown): T =>
    new Proxy(target, {
      get(_, name) {
        const method: unknown = Reflect.get(target, name)
        if (typeof method !== 'function') return method
        return async (...given: unknown[]) => {
          const result = await perform(`${String(name)} ${path ?? given[0]}`, () => method.apply(target, given))
          return name === 'open' || name === 'lock' ? wrap(result as object, given[0]) : result
        }
      }
    })
  return {
    disk: wrap(inner),
    async trace(work, failing = -1) {
      run = { calls: [], running: [], overlaps: [], failing }
      const { calls, running, overlaps } = run
      const error = await work().then(
        () => undefined,
        (reason: unknown) => reason
      )
      run = undefined
      assert.deepEqual({ running, overlaps }, { running: [], overlaps: [] })
      return { calls, error }
    }
  }
}
