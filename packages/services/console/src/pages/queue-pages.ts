// The job queues with their counts, the jobs and schedules of one queue, and their buttons.
import { KafkaError } from '@odradek/client'
import { paginate, readTopicId, sumKnown, wholeNumber } from '@odradek/operations'
import type { Content } from '@odradek/operations/contents'
import {
  cancelJobs,
  countQueues,
  describeCancelled,
  describeRule,
  digestValue,
  type FailedJobsAction,
  findRowsWithId,
  type JobPageQuery,
  type JobRow,
  listErrorGroups,
  listQueueNames,
  type QueueRow,
  queueNotices,
  readJobBreakdown,
  readJobPage,
  readJobValue,
  resolveFailedJobs,
  type ScheduleRow
} from '@odradek/operations/queues'
import { queueLayout } from '@odradek/queue/internal'
import { HttpError } from '../http.ts'
import { topicGapHint } from '../list-gaps.ts'
import { requireAsShown, shownInput, wasShown } from '../previews.ts'
import type { Call, Route } from '../router.ts'
import { readEnds } from '../shown-states.ts'
import { type Html, html, type Part, rooted } from './html.ts'
import {
  address,
  asOf,
  confirmationPage,
  confirmButton,
  counted,
  empty,
  kept,
  number,
  type Page,
  pager,
  parseForm,
  type Redirect,
  searchForm,
  table,
  tiles,
  timeAt,
  wholeContent,
  withQuery
} from './page-parts.ts'
import { errorGroupTable } from './queue-errors.ts'
import { limitSection, limitTags, queueLimitRoutes } from './queue-limits.ts'
import { ticketForm, ticketLink, ticketPage } from './queue-tickets.ts'
import { shown } from './record-row.ts'

export const queueRoutes: readonly Route<Page | Redirect>[] = [
  { method: 'GET', path: '/queues', permission: 'broker: filtered', run: queuesPage },
  { method: 'GET', path: '/queues/{queue}', permission: 'broker: Read topic', run: queuePage },
  { method: 'GET', path: '/queues/{queue}/tickets/{ticket}', permission: 'broker: Read topic', run: ticketPage },
  { method: 'POST', path: '/queues/{queue}/cancel', permission: 'broker: Write topic', run: cancel },
  {
    method: 'POST',
    path: '/queues/{queue}/retry',
    permission: 'broker: Write topic',
    run: (call) => resolve(call, 'retry')
  },
  {
    method: 'POST',
    path: '/queues/{queue}/remove',
    permission: 'broker: Write topic',
    run: (call) => resolve(call, 'remove')
  },
  ...queueLimitRoutes
]

/** A list shows a value of this size without truncation, even as base64. */
const SHORT_VALUE_BYTES = 300
const QUESTION_ERROR_LENGTH_MAX = 300
const TABS = {
  waiting: 'Waiting',
  delayed: 'Delayed',
  failed: 'Failed',
  errors: 'Errors',
  schedules: 'Schedules',
  breakdown: 'Priorities and groups'
}

/** Identifies the failed jobs that a page has counted. Their ids repeat in a queue that was deleted and created again. */
interface FailedLog {
  readonly topicId: string | undefined
  readonly ends: readonly number[]
}

type ShownQueue = QueueRow & { readonly log: FailedLog | undefined }

interface TabContent {
  readonly content?: Html
  readonly hasIds?: boolean
}

const statePath = (queue: string, state: string): string => `${address('queues', queue)}?state=${state}`

async function queuesPage({ clients, query, request }: Call): Promise<Page> {
  const page = wholeNumber(query.get('page'), 'page') || 1
  const { items: names, ...paging } = paginate(await listQueueNames(clients.admin), page)
  const queues = await countQueues(clients, names, request.signal)

  const rows = queues.map(({ name, waiting, active, delayed, failed }, at) => [
    html`<a href="${rooted(address('queues', name))}">${name}</a>${limitTags(queues[at])}`,
    number(waiting),
    number(active),
    number(delayed),
    failed ? html`<a class="bad" href="${rooted(statePath(name, 'failed'))}">${number(failed)}</a>` : number(failed)
  ])
  const gap = rows.length === 0 && (await topicGapHint(clients))
  const none = gap ? 'No queue was found.' : 'There are no queues yet. A program creates one with kafka.queue(name).'

  return {
    title: 'Queues',
    isLive: true,
    main: html`<h1>Queues ${asOf(clients.world.clock.now())}</h1>
${countNotes(queues)}
${table(['Queue', '#Waiting', '#Active', '#Delayed', '#Failed'], rows, none)}
${pager(paging, 'queue', query)}${gap}`
  }
}

/** For the overview page, which must load even if the queues cannot be read. */
export async function failedJobNotes(clients: Call['clients']): Promise<Html[]> {
  const { topics } = await clients.catalog.read({ isFresh: false, mayBeOutdated: true })
  const available = topics.filter(({ offline }) => offline === 0).map(({ name }) => name)
  const unchecked: string[] = []
  const onUnchecked = (queue: string) => void unchecked.push(queue)
  const findings = await queueNotices(clients, available, { isQuick: true, onUnchecked }).catch(() => undefined)
  if (findings === undefined) return [html`<p class="note">Not checked: failed jobs.</p>`]

  const notes = findings.map(({ what, examples }) => {
    const links = examples.map((name) => html` <a href="${rooted(statePath(name, 'failed'))}">${name}</a>`)
    return html`<p class="note warning"><strong>${what}.</strong>${links}</p>`
  })
  const gap = html`<p class="hint">Not checked: the failed jobs of <a href="${rooted('/queues')}">${counted(unchecked.length, 'queue')}</a>. This user may not read them, or their leader does not respond.</p>`
  return unchecked.length === 0 ? notes : [...notes, gap]
}

function countNotes(queues: readonly QueueRow[]): Html {
  const problems = queues.map(
    ({ name, problem }) =>
      problem !== undefined && html`<p class="note error">${name} cannot be counted: ${problem}</p>`
  )
  const isEstimated = queues.some(({ isExact }) => isExact === false)
  return html`${problems}
${isEstimated && html`<p class="hint">Apache Kafka only estimates the waiting jobs, and includes the active ones.</p>`}`
}

async function queuePage({ clients, params: { queue }, query, request: { signal } }: Call): Promise<Page | Redirect> {
  const ticket = query.get('ticket')?.trim()
  if (ticket) return { location: address('queues', queue, 'tickets', ticket) }

  const state = query.get('state') ?? 'waiting'
  // It is read before the count, so that "Run all again" runs no job that was not counted. The list reports a failure.
  const log = state === 'failed' ? await readFailedLog(clients, queue).catch(() => undefined) : undefined
  const [counts] = await countQueues(clients, [queue], signal)
  const { waiting, active, delayed, failed } = counts
  const wanted = {
    queue,
    state,
    count: { waiting: sumKnown([waiting, active]), delayed, failed }[state],
    page: wholeNumber(query.get('page'), 'page') || 1,
    search: query.get('search')?.trim() ?? '',
    signal
  }
  const digest = query.get('value')
  if (digest !== null) return valuePage(queue, await readJobValue(clients, wanted, digest))

  const showTab = async (): Promise<TabContent> => {
    if (state === 'errors')
      return { content: errorGroupTable(queue, await listErrorGroups(clients, { queue, signal })) }
    if (state === 'breakdown') return { content: await breakdownTables(clients, { queue, signal }) }
    return listTab(clients, wanted, { ...counts, log })
  }
  const { content, hasIds } = await showTab()
  const unsupported =
    state === 'schedules' ? 'These brokers do not support schedules.' : `Apache Kafka cannot list ${state} jobs.`

  const tabs = Object.entries(TABS).map(([each, label]) => {
    const current = each === state && html` aria-current="page"`
    return html`<a href="${rooted(statePath(queue, each))}"${current}>${label}</a>`
  })
  const workers = rooted(address('groups', queueLayout(queue).groupId))

  return {
    title: queue,
    // The rows must not shift while the user is about to click a button.
    isLive: state !== 'failed' && state !== 'errors' && !hasIds,
    main: html`<h1>${queue} ${asOf(clients.world.clock.now())}</h1>
${tiles({ Waiting: number(waiting), Active: number(active), Delayed: number(delayed), Failed: number(failed) })}
${countNotes([counts])}${outcomeNote(query)}${limitSection(counts)}
<nav class="tabs" aria-label="Jobs">${tabs}</nav>
${content ?? empty(unsupported)}
${await ticketForm(clients, queue)}
<p class="hint">Workers are the members of <a href="${workers}">its group</a>, which exists once the first has started.</p>`
  }
}

async function readFailedLog(clients: Call['clients'], queue: string): Promise<FailedLog> {
  const { failedTopic } = queueLayout(queue)
  return { topicId: await readTopicId(clients.admin, failedTopic), ends: await readEnds(clients, failedTopic) }
}

/** Has no content if the brokers cannot list the rows. */
async function listTab(clients: Call['clients'], wanted: JobPageQuery, counts: ShownQueue): Promise<TabContent> {
  const { queue, state, search } = wanted
  const found = await readJobPage(clients, wanted).catch((error) => {
    if (!(error instanceof KafkaError && error.code === 'UNSUPPORTED_VERSION')) throw error
  })
  if (found === undefined) return {}

  const { rows, cutAt, page } = found
  const noun = state === 'schedules' ? 'schedule' : 'job'
  const query = new URLSearchParams({ state, search, page: String(page) })
  const schedules = rows.filter((row) => 'nextRunAt' in row)
  const jobs = rows.filter((row) => 'state' in row)
  const list = state === 'schedules' ? scheduleTable(queue, schedules, query) : jobTable(counts, state, jobs, query)
  const gap =
    search === ''
      ? `These are the first ${number(cutAt)} ${noun}s.`
      : `Only the first ${number(cutAt)} ${noun}s were searched.`

  return {
    hasIds: rows.some((row) => 'nextRunAt' in row || 'customId' in row),
    content: html`${(rows.length > 0 || search !== '') && searchForm(search, 'Id, group, key or value', kept(query, 'state'))}
<div id="results">${rows.length === 0 && search !== '' ? empty(`No ${noun} matches.`) : list}
${rows.length > 0 && pager(found, state === 'failed' ? 'failed job' : noun, query)}
${cutAt !== undefined && html`<p class="hint">${gap}${state !== 'failed' && ' A search for a complete id covers all of them.'}</p>`}</div>`
  }
}

const valuePage = (queue: string, value: Content): Page => ({
  title: `A value in ${queue}`,
  main: html`<h1>A value in <a href="${rooted(address('queues', queue))}">${queue}</a></h1>${wholeContent(value, 'value')}`
})

/** A long word must not push a row's buttons out of the window. */
const wrapped = (text: Part): Html => html`<span class="job-text">${text}</span>`

async function breakdownTables(clients: Call['clients'], query: { queue: string; signal: AbortSignal }): Promise<Html> {
  try {
    const { priorities, groups, groupCount } = await readJobBreakdown(clients, query)
    const byPriority = priorities.map(({ priority, waiting }) => [number(priority), number(waiting)])
    const byGroup = groups.map(({ group, waiting, active, delayed }) => [
      wrapped(group),
      ...[waiting, active, delayed].map((count) => number(count))
    ])
    return html`${table(['Priority', '#Waiting'], byPriority, 'No job is waiting.')}
${table(['Group', '#Waiting', '#Active', '#Delayed'], byGroup, 'No job has a group.')}
${groupCount > groups.length && html`<p class="hint">These are the ${groups.length} largest of ${number(groupCount)} groups.</p>`}`
  } catch (error) {
    if (!(error instanceof KafkaError && error.code === 'UNSUPPORTED_VERSION')) throw error
    return empty('These brokers do not support priorities and groups.')
  }
}

function valueCell(value: Content | null, query: URLSearchParams): Html {
  const isLong = value !== null && value.size > SHORT_VALUE_BYTES
  const link = isLong && html` <a href="${withQuery(query, { value: digestValue(value) })}">Show all</a>`
  return html`<div class="job-text job-value">${shown(value, { search: query.get('search') ?? '' })}${link}</div>`
}

function scheduleTable(queue: string, schedules: readonly ScheduleRow[], query: URLSearchParams): Html {
  const rows = schedules.map((each) => [
    wrapped(each.id),
    describeRule(each),
    timeAt(each.nextRunAt),
    valueCell(each.value, query),
    cancelButton(queue, { id: each.id, state: 'schedules' }, each)
  ])
  return table(['Id', 'Schedule', 'Next run', 'Value', ''], rows, 'There are no schedules.')
}

/** An id can be given to another job or schedule at any time. */
function identify(row: JobRow | ScheduleRow): unknown {
  const value = row.value && digestValue(row.value)
  return 'state' in row ? [row.group, value, row.state === 'delayed' && row.time] : [describeRule(row), value]
}

function cancelButton(
  queue: string,
  fields: { id: string; state: string; group?: string },
  row: JobRow | ScheduleRow
): Html {
  const what = fields.state === 'schedules' ? 'the schedule and any pending job' : 'the pending job or retry'
  const inGroup = fields.group === undefined ? '' : ` in the group ${fields.group}`
  const question = `Cancel ${what} of ${fields.id}${inGroup}? A running job continues.`
  return confirmButton('Cancel', { path: address('queues', queue, 'cancel'), fields, question, shown: identify(row) })
}

function jobTable(
  { name, failed, log }: ShownQueue,
  state: string,
  jobs: readonly JobRow[],
  query: URLSearchParams
): Html {
  if (jobs.length === 0) return empty(`There are no ${state} jobs.`)
  const hasIds = jobs.some(({ customId }) => customId !== undefined)
  const ifIds = <T>(cell: T): T[] => (hasIds ? [cell] : [])
  const hasTickets = jobs.some(({ ticket }) => ticket !== undefined)
  const hasGroups = jobs.some(({ group }) => group !== undefined)
  const hasPriorities = jobs.some(({ priority }) => priority !== undefined)
  const ordering = [...(hasGroups ? ['Group'] : []), ...(hasPriorities ? ['#Priority'] : [])]
  const headings = [...ifIds('Custom id'), ...ordering, 'Key', 'Value', ...(hasTickets ? ['Ticket'] : [])]
  const cells = ({ time, customId, group, priority = 0, ticket, key, value }: JobRow): Part[] => [
    timeAt(time),
    ...ifIds(wrapped(customId)),
    ...(hasGroups ? [wrapped(group)] : []),
    ...(hasPriorities ? [number(priority)] : []),
    wrapped(key ?? ''),
    valueCell(value, query),
    ...(hasTickets ? [ticket !== undefined && ticketLink(name, ticket)] : [])
  ]
  const withCancel = (job: JobRow): Part[] => {
    const { group } = job
    // An active job may be waiting for its retry, which can be cancelled.
    const button =
      job.customId !== undefined &&
      cancelButton(name, { id: job.customId, state, ...(group !== undefined && { group }) }, job)
    return [...cells(job), ...ifIds(button)]
  }

  if (state === 'delayed') {
    const hint = html`<p class="hint changing">Only a job that was added with an id can be cancelled.</p>`
    return html`${table(['Due', ...headings, ...ifIds('')], jobs.map(withCancel))}${jobs.some(({ customId }) => customId === undefined) && hint}`
  }
  if (state === 'waiting') {
    const activeTag = html` <span class="tag good">active</span>`
    const rows = jobs.map((job) => [html`${job.id}${job.state === 'active' && activeTag}`, ...withCancel(job)])
    return table(['Id', 'Added', ...headings, ...ifIds('')], rows)
  }

  const retryAll = confirmButton('Run all again', {
    path: address('queues', name, 'retry'),
    fields: { all: 'true', ...(log && { ends: log.ends.join() }) },
    question: `Run all failed jobs of ${name} again? It has ${number(failed)}, and those that fail later are left alone.`,
    shown: log?.topicId
  })
  const rows = jobs.map((job) => [
    job.id,
    ...cells(job),
    errorCell(job),
    number(job.attempts),
    jobButtons(name, job, log)
  ])
  return html`<div class="buttons">${retryAll}<a class="button" href="${rooted(statePath(name, 'errors'))}">Group by error</a></div>
${table(['Id', 'Failed', ...headings, 'Error', '#Attempts', ''], rows)}`
}

function errorCell({ error, cause, stack }: JobRow): Html {
  const causes = cause?.split('\n').map((line) => html`<br>Caused by ${line}`)
  return html`<div class="job-error">${error}${causes}${stack !== undefined && html`<details><summary>Stack</summary><pre>${stack}</pre></details>`}</div>`
}

function jobButtons(queue: string, { id = '', error = '' }: JobRow, log: FailedLog | undefined): Html {
  const question = `Delete the failed job ${id}? It will never run.\n\n${error.slice(0, QUESTION_ERROR_LENGTH_MAX)}`
  return html`<div class="buttons job-buttons"><form method="post" action="${rooted(address('queues', queue, 'retry'))}">
<input type="hidden" name="id" value="${id}">${log && shownInput(log.topicId)}<button>Run again</button></form>
${confirmButton('Discard', { path: address('queues', queue, 'remove'), fields: { id }, question, shown: log?.topicId })}</div>`
}

async function resolve(
  { clients, params: { queue }, request }: Call,
  action: FailedJobsAction['action']
): Promise<Redirect> {
  const form = parseForm(request.body)
  const ids = form.get('all') === 'true' ? 'all' : form.getAll('id')
  const errorGroup = form.get('errorGroup')
  if (ids.length > 0 === (errorGroup !== null)) {
    throw new HttpError(400, 'Specify the id of a failed job, or an error group')
  }

  const selection = errorGroup === null ? ids : { errorGroup }
  const ends = form
    .get('ends')
    ?.split(',')
    .map((text) => wholeNumber(text, 'ends') ?? 0)
  await requireAsShown(form, `the queue ${queue} was deleted or recreated`, () =>
    readTopicId(clients.admin, queueLayout(queue).failedTopic)
  )
  const count = await resolveFailedJobs(clients, { queue, action, selection, ends, defersErasure: true })
  return { location: `${statePath(queue, errorGroup === null ? 'failed' : 'errors')}&${action}=${count}` }
}

async function cancel({ clients, params: { queue }, request }: Call): Promise<Page | Redirect> {
  const form = parseForm(request.body)
  const id = form.get('id')
  if (!id) throw new HttpError(400, 'Specify the id of a job or a schedule')

  const wanted = { queue, ids: [id], group: form.get('group') ?? undefined }
  const state = Object.keys(TABS).find((each) => each === form.get('state')) ?? 'waiting'
  await requireAsShown(form, `${id} has run, become due, or was cancelled or replaced`, async () => {
    const rows = await findRowsWithId(clients, {
      queue,
      state,
      search: id,
      count: undefined,
      page: 1,
      signal: request.signal
    })
    return rows.map(identify).find((each) => wasShown(form, each))
  })

  // A job's row does not show that its id also has a schedule.
  const isFromJob = ['waiting', 'delayed'].includes(form.get('state') ?? '') && !form.has('confirmed')
  if (isFromJob && (await cancelJobs(clients, { ...wanted, isDryRun: true }))[0].hadSchedule) {
    return confirmationPage({
      title: `Cancel ${id}`,
      effect: 'This id also has a schedule, which is deleted together with the job.',
      label: 'Cancel the job and its schedule',
      path: address('queues', queue, 'cancel'),
      fields: form,
      cancel: statePath(queue, 'schedules')
    })
  }

  const [{ hadJob, hadSchedule, isRunning }] = await cancelJobs(clients, wanted)
  return { location: `${statePath(queue, state)}&hadJob=${hadJob}&hadSchedule=${hadSchedule}&isRunning=${isRunning}` }
}

function cancelNote(query: URLSearchParams): Html {
  const [hadJob, hadSchedule, isRunning] = ['hadJob', 'hadSchedule', 'isRunning'].map(
    (name) => query.get(name) === 'true'
  )
  const what = describeCancelled({ hadJob, hadSchedule })
  const running = isRunning && ' A job with this id is running, and continues.'
  if (what === '')
    return html`<p class="note">Nothing has changed: the id has no pending job and no schedule.${running}</p>`
  return html`<p class="note good">Cancelled ${what}.${running}</p>`
}

/** Reports the outcome of the last cancellation, retry or discard. */
function outcomeNote(query: URLSearchParams): Part {
  if (query.has('hadJob')) return cancelNote(query)

  const count = wholeNumber(query.get('retry') ?? query.get('remove'), 'The number of jobs')
  if (count === undefined) return false
  if (count === 0) return html`<p class="note">Nothing has changed: it was run again or discarded before.</p>`

  const jobs = counted(count, 'job')
  return html`<p class="note good">${query.has('retry') ? `${jobs} will run again.` : `Discarded ${jobs}.`}</p>`
}
