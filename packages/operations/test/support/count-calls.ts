// Counts work without timing it.
import { Session } from 'node:inspector/promises'

/** The number of function calls during `work`, in the source files whose path matches. */
export async function countCalls(files: RegExp, work: () => Promise<unknown>): Promise<number> {
  const session = new Session()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.startPreciseCoverage', { callCount: true })
    await session.post('Profiler.takePreciseCoverage')
    await work()
    const { result } = await session.post('Profiler.takePreciseCoverage')
    const functions = result.filter(({ url }) => files.test(url)).flatMap((script) => script.functions)
    return functions.reduce((sum, { ranges }) => sum + ranges[0].count, 0)
  } finally {
    session.disconnect()
  }
}
