// The loop of a load. Workers import it too, so it imports nothing that would add to their memory.

/** Each caller awaits one call after another, until the time is over or the calls have been made. */
export async function repeatCalls(
  { callers = 1, ms = Number.POSITIVE_INFINITY, calls = Number.POSITIVE_INFINITY },
  call: (index: number) => Promise<unknown>
): Promise<{ count: number; seconds: number }> {
  const startMs = performance.now()
  let count = 0
  const repeat = async (): Promise<void> => {
    while (count < calls && performance.now() < startMs + ms) await call(count++)
  }
  await Promise.all(Array.from({ length: callers }, repeat))
  return { count, seconds: (performance.now() - startMs) / 1000 }
}
