// How long a task's work has been overdue. The value is computed for each scrape from the time of the last success, so
// it also grows while the task is blocked, and from its start if it has never succeeded.

import type { Metric } from '@odradek/connect'

/** Each argument is how long one piece of work has been overdue, which is negative until the work is due. */
export function stallMetric(overdueMs: readonly number[]): Metric {
  return { name: 'odradek_mirror_stalled_seconds', value: overdueMs.reduce((a, b) => Math.max(a, b), 0) / 1000 }
}
