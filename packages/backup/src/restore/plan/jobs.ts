// Restores a queue by job. Cleanup deletes a record once its job has finished or has moved on to another record, so a
// job whose record of the requested time is in no backup may still be saved in a later form.
//
// A job keeps its id through retries, parking and failure. It gets a new id when its delay ends and when it is retried
// by hand. Across those two steps, jobs are paired one to one by their contents.
import type { JobOrigin } from '@odradek/client/admin'

/** One saved record of a job. */
export interface JobForm {
  readonly id: string
  /** `first` is the record that the id refers to. A `delayed` job has no such record yet. */
  readonly kind: 'delayed' | 'first' | 'backoff' | 'retry' | 'parked' | 'failed'
  readonly origin: JobOrigin
  /** A hash of the key, the value and the caller's headers. */
  readonly contents: string
  readonly attempts: number
  readonly dueMs?: number
  /** In the restored records: `absent` if it was written later, `settled` if it is acknowledged or resolved. */
  readonly atTime: 'absent' | 'pending' | 'settled'
  /** It was still pending at the later backup. */
  readonly isOpen: boolean
  /** The job may continue one with a different id, whose last record is in no backup. */
  readonly mayContinue?: 'delayed' | 'failed'
}

interface JobsPlan {
  /** One form of each job that existed at the time, and that the restored records lack. */
  readonly recovered: JobForm[]
  /** The same for jobs that may have existed. */
  readonly undated: JobForm[]
  /** Pending forms that another form had replaced by then. */
  readonly superseded: JobForm[]
  /** The unfinished jobs of which only the id shows that they are later. */
  readonly laterCount: number
}

export function planJobs(forms: readonly JobForm[], asOfMs: number): JobsPlan {
  const jobs = Array.from(Map.groupBy(forms, ({ id }) => id).values(), (own) => describeJob(own, asOfMs))
  const superseded = jobs.flatMap((job) => job.superseded)
  const recovered = jobs.flatMap((job) => job.recovered ?? [])
  const undated: JobForm[] = []

  for (const same of Map.groupBy(jobs, ({ form }) => form.contents).values()) {
    const closed = same.filter(({ isOpen }) => !isOpen)

    // The earlier backup has a delayed or failed job, which had become a new job by the requested time.
    const stale = closed.flatMap(({ pending }) => pending.slice(-1))
    const delayed = stale.filter(({ kind, dueMs = Infinity }) => kind === 'delayed' && dueMs <= asOfMs)
    const failed = stale.filter(({ kind }) => kind === 'failed')
    const replaced = new Set<string>()
    for (const { form, hasFirst } of same.filter((job) => job.existed && job.form.kind !== 'delayed')) {
      const take = (list: JobForm[]) =>
        list.length > 0 &&
        list[0].id !== form.id &&
        (list[0].dueMs ?? list[0].origin.timestamp) <= form.origin.timestamp
          ? list.shift()
          : undefined
      const mayBeDelayed = form.mayContinue === 'delayed' || !hasFirst
      const old =
        (mayBeDelayed ? take(delayed) : undefined) ?? (form.mayContinue === 'failed' ? take(failed) : undefined)
      if (old === undefined) continue
      superseded.push(old)
      replaced.add(old.id)
    }

    // A later job needs no recovery if it continues one that is restored, or one that was itself added later.
    const predecessors = closed.filter(({ form, existed, pending, recovered }) =>
      existed ? (pending.length > 0 && !replaced.has(form.id)) || recovered : !form.mayContinue
    )
    const successors = same.filter(({ form, existed, isOpen }) => !existed && isOpen && form.mayContinue)
    for (const { form } of successors.slice(predecessors.length)) undated.push(form)
  }

  const later = jobs.filter(
    ({ form, existed, hasFirst, isOpen }) => !existed && !hasFirst && isOpen && !form.mayContinue
  )
  return { recovered, undated, superseded, laterCount: later.length }
}

/** Orders the forms of one job. A retry is in backoff before it is delivered. */
function rank({ kind, attempts }: JobForm): number {
  return kind === 'failed' ? Number.MAX_SAFE_INTEGER : 2 * attempts - Number(kind === 'backoff')
}

function describeJob(own: readonly JobForm[], asOfMs: number) {
  const forms = own.toSorted((a, b) => rank(a) - rank(b))
  const first = forms.find(({ kind }) => kind === 'first' || kind === 'delayed')
  const form = first ?? forms[0]
  const latest = forms.findLast(({ atTime }) => atTime !== 'absent')
  // If the first record is saved, the selection has decided, because it also knows when a transaction committed.
  const existed = latest !== undefined || (first === undefined && form.origin.timestamp <= asOfMs)

  const isSuperseded = (each: JobForm) => each.kind === 'backoff' && rank(each) < rank(latest ?? each)
  const restored = forms.filter(({ atTime }) => atTime === 'pending')
  const pending = restored.filter((each) => !isSuperseded(each))
  const isLacking = existed && pending.length === 0 && latest?.kind !== 'failed' && form.kind !== 'delayed'
  return {
    form,
    existed,
    pending,
    hasFirst: first !== undefined,
    isOpen: forms.some((each) => each.isOpen && rank(each) === rank(forms[forms.length - 1])),
    superseded: restored.filter(isSuperseded),
    recovered: isLacking ? forms.find(({ atTime }) => atTime === 'absent') : undefined
  }
}
