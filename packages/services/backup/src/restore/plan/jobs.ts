// Restores a queue by job. Cleanup deletes a record once its job has finished or has moved on to another record, so a
// job whose record of the requested time is in no backup may still be saved in a later form.
//
// A job keeps its id through retries, parking and failure. It gets a new id when its delay ends and when it is retried
// by hand. Across those two steps, only its lineage identifies it. A job without a lineage may be repeated, but is
// never dropped.
//
// A custom id, which the caller of `add` chooses, has at most one pending job. A newer job may have replaced a saved one.
import type { JobOrigin, Lineage } from '@odradek/queue/internal'

/** One saved record of a job. */
export interface JobForm {
  readonly id: string
  /** `first` is the record that the id refers to. A `delayed` job has no such record yet. */
  readonly kind: 'delayed' | 'first' | 'backoff' | 'retry' | 'parked' | 'failed'
  readonly origin: JobOrigin
  readonly lineage: Lineage | undefined
  /** Postponements count too. */
  readonly attempts: number
  /** In the restored records: `absent` if it was written later, `settled` if it is acknowledged or resolved. */
  readonly atTime: 'absent' | 'pending' | 'settled'
  /** It was still pending at the later backup. */
  readonly isOpen: boolean
  /** The job may continue an unsaved one, because a client that records no lineage may have delayed or retried it. */
  readonly mayBeOlder: boolean
  readonly custom?: CustomId | undefined
}

/** Describes a form of a job with a custom id. */
export interface CustomId {
  readonly id: string
  /** The offset and the time of the record, if it is in the jobs topic. */
  readonly offset?: number
  readonly writtenMs?: number
  /** The record precedes the offsets that are in no backup. */
  readonly isEarly?: boolean
  /** It is held, and may have been released, replaced or cancelled at one of those offsets. */
  readonly isUnproven?: boolean
  /** It is a kept retry, which is held beside the pending job, and which no other job replaces. */
  readonly isKeptRetry?: boolean
}

interface JobPlan {
  /** One form of each job that existed at the time, and that the restored records lack. */
  readonly recovered: JobForm[]
  /** The same for jobs that may have existed. */
  readonly undated: JobForm[]
  /** Pending forms that another form had replaced by then. */
  readonly superseded: JobForm[]
}

interface JobsPlan extends JobPlan {
  /** The recovered jobs that become the pending job of their custom id. The others run before the pending one. */
  readonly held: JobForm[]
  /** The restored jobs that may have been released, replaced or cancelled by then. */
  readonly unproven: JobForm[]
}

/** The forms of a job that have the same id. */
type Stage = ReturnType<typeof describeStage>

export function planJobs(forms: readonly JobForm[], asOfMs: number): JobsPlan {
  const displaced = findDisplaced(forms, asOfMs)
  const current = forms.map((form): JobForm => (displaced.has(form) ? { ...form, atTime: 'settled' } : form))
  const stages = Array.from(Map.groupBy(current, ({ id }) => id).values(), (own) => describeStage(own, asOfMs))
  const jobs = Map.groupBy(stages, ({ lineage, form }) => (lineage ?? form).id)
  const plans = Array.from(jobs.values(), (own) => planJob(own, asOfMs))
  const recovered = plans.flatMap((plan) => plan.recovered)
  const superseded = new Set([...displaced, ...plans.flatMap((plan) => plan.superseded)])

  const pending = forms.filter((form) => form.custom && isHeld(form) && !superseded.has(form))
  const savedLater = new Set(forms.filter((form) => form.custom && form.atTime === 'absent').map(identify))
  return {
    recovered,
    undated: plans.flatMap((plan) => plan.undated),
    superseded: [...superseded],
    held: chooseHeld(recovered, pending),
    unproven: pending.filter((form) => form.custom?.isUnproven && !savedLater.has(identify(form)))
  }
}

const identify = ({ id, lineage }: JobForm): string => lineage?.id ?? id
const findAddedMs = ({ lineage, origin }: JobForm): number => lineage?.addedMs ?? origin.timestamp
const isHeld = ({ kind, atTime }: JobForm) => atTime === 'pending' && (kind === 'delayed' || kind === 'backoff')

/** A saved job is not pending any more once its custom id has accepted another job. */
function findDisplaced(forms: readonly JobForm[], asOfMs: number): Set<JobForm> {
  const early = new Set(forms.filter(({ custom }) => custom?.isEarly).map(identify))
  const lastAddedMs = new Map<string, number>()
  for (const form of forms) {
    const { custom, lineage } = form
    if (custom === undefined || lineage === undefined || lineage.addedMs > asOfMs || early.has(identify(form))) continue
    lastAddedMs.set(custom.id, Math.max(lineage.addedMs, lastAddedMs.get(custom.id) ?? 0))
  }

  const isDisplaced = ({ custom }: JobForm) =>
    custom?.isUnproven && !custom.isKeptRetry && (lastAddedMs.get(custom.id) ?? 0) >= (custom.writtenMs ?? Infinity)
  return new Set(forms.filter(isDisplaced))
}

/** The newest recovered job of each custom id that has no pending job. */
function chooseHeld(recovered: readonly JobForm[], pending: readonly JobForm[]): JobForm[] {
  const isReplaceable = ({ custom }: JobForm) => !custom?.isKeptRetry
  const oldestFirst = recovered.filter(isReplaceable).toSorted((a, b) => findAddedMs(a) - findAddedMs(b))
  const newest = new Map(oldestFirst.map((form) => [form.custom?.id, form]))
  newest.delete(undefined)
  for (const { custom } of pending.filter(isReplaceable)) newest.delete(custom?.id)
  return [...newest.values()]
}

function planJob(own: readonly Stage[], asOfMs: number): JobPlan {
  const stages = own.toSorted((a, b) => a.order - b.order)
  const currentOrder = stages.findLast(({ existed }) => existed)?.order ?? -Infinity
  const current = stages.filter(({ order }) => order === currentOrder)
  const stale = stages
    .flatMap(({ order, pending }) => (order < currentOrder ? pending : []))
    .filter(({ kind }) => kind === 'delayed' || kind === 'backoff' || kind === 'failed')
  const plan = {
    recovered: current.flatMap((stage) => stage.recovered ?? []),
    undated: [],
    superseded: [...stages.flatMap((stage) => stage.superseded), ...stale]
  }

  const next = stages.find(({ order }) => order > currentOrder)
  const isRestored = plan.recovered.length > 0 || current.some(({ pending }) => pending.length > 0)
  if (isRestored || next === undefined) return plan

  // If the record that `add` wrote is saved, the selection has decided that the job is later.
  const { form, lineage } = next
  const isOriginal = (form.kind === 'delayed' && !lineage?.manualRetries) || lineage?.id === form.id
  const existed = current.length > 0 || (!isOriginal && lineage !== undefined && lineage.addedMs <= asOfMs)
  if (existed) return { ...plan, recovered: [form] }
  return form.mayBeOlder && stages.some((stage) => stage.mayBeUnfinished) ? { ...plan, undated: [form] } : plan
}

/** Orders the forms of one job. A retry is in backoff before it is delivered. */
function rank({ kind, attempts }: JobForm): number {
  return kind === 'failed' ? Number.MAX_SAFE_INTEGER : 2 * attempts - Number(kind === 'backoff')
}

function describeStage(own: readonly JobForm[], asOfMs: number) {
  const forms = own.toSorted((a, b) => rank(a) - rank(b))
  const first = forms.find(({ kind }) => kind === 'first' || kind === 'delayed')
  const form = first ?? forms[0]
  const latest = forms.findLast(({ atTime }) => atTime !== 'absent')
  // If the first record is saved, the selection has decided, because it also knows when a transaction committed.
  // A job that updated another one has that job's due time, which can precede its own addition.
  const startMs = Math.max(form.origin.timestamp, form.custom ? findAddedMs(form) : 0)
  const existed = latest !== undefined || (first === undefined && startMs <= asOfMs)

  const isSuperseded = (each: JobForm) => each.kind === 'backoff' && rank(each) < rank(latest ?? each)
  const restored = forms.filter(({ atTime }) => atTime === 'pending')
  const pending = restored.filter((each) => !isSuperseded(each))
  const isLacking = existed && pending.length === 0 && latest?.kind !== 'failed' && form.kind !== 'delayed'
  const lineage = forms.find((each) => each.lineage !== undefined)?.lineage
  const last = forms[forms.length - 1]
  return {
    form,
    lineage,
    // A job with a custom id is held again when it is retried by hand.
    order: 2 * (lineage?.manualRetries ?? 0) - Number(form.kind === 'delayed'),
    existed,
    pending,
    // A resolved failed job may have been retried under an id that nothing links to this one.
    mayBeUnfinished: last.kind === 'failed' || forms.some((each) => each.isOpen && rank(each) === rank(last)),
    superseded: restored.filter(isSuperseded),
    recovered: isLacking ? forms.find(({ atTime }) => atTime === 'absent') : undefined
  }
}
