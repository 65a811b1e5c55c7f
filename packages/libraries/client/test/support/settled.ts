/** The result of a promise, taken at once so that a rejection is never unhandled. */
export function settled<T>(
  promise: Promise<T>
): Promise<{ value?: T; code?: string; retriable?: boolean; message?: string; error?: unknown }> {
  return promise.then(
    (value) => ({ value }),
    (error) => ({ code: error?.code, retriable: error?.retriable, message: error?.message, error })
  )
}
