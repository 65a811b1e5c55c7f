// Counts the calls of the product's functions, as a measure of work that does not depend on the machine. It uses V8's
// coverage counters, so a test file that uses it must run alone.
import { Session } from 'node:inspector/promises'

const SOURCE = /\/packages\/[^/]+\/(?!testkit\/)[^/]+\/src\//

/** Runs `work`, and returns how many functions of the packages' sources, or of the matching `files`, it called. */
export async function countCalls(work: () => unknown, files = SOURCE): Promise<number> {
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
