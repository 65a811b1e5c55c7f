// The job queues with their counts, the jobs of one queue, and the buttons for failed jobs.
import { KafkaError, queueLayout } from '@odradek/client'
import { paginate, wholeNumber } from '@odradek/operations'
import { PREVIEW_BYTES } from '@odradek/operations/contents'
import {
  countQueues,
  type FailedJobsAction,
  type JobRow,
  listJobs,
  listQueueNames,
  type QueueRow,
  queueNotices,
  resolveFailedJobs
} from '@odradek/operations/queues'
import { HttpError } from '../http.ts'
import type { Call, Route } from '../router.ts'
import { type Html, html, type Part, rooted } from './html.ts'
import {
  address,
  asOf,
  confirmButton,
  counted,
  empty,
  number,
  type Page,
  pager,
  parseForm,
  type Redirect,
  table,
  tiles,
  timeAt
} from './page-parts.ts'
import { shown } from './record-row.ts'

export const queueRoutes: readonly Route<Page | Redirect>[] = [
  { method: 'GET', path: '/queues', run: queuesPage },
  { method: 'GET', path: '/queues/{queue}', run: queuePage },
  { method: 'POST', path: '/queues/{queue}/retry', run: (call) => resolve(call, 'retry') },
  { method: 'POST', path: '/queues/{queue}/remove', run: (call) => resolve(call, 'remove') }
]

const JOBS_SHOWN = 100
const TABS = { waiting: 'Waiting', delayed: 'Delayed', failed: 'Failed' }

const statePath = (queue: string, state: string): string => `${address('queues', queue)}?state=${state}`

async function queuesPage({ clients, query, request }: Call): Promise<Page> {
  const page = wholeNumber(query.get('page'), 'page') || 1
  const { items: names, ...paging } = paginate(await listQueueNames(clients.admin), page)
  const queues = await countQueues(clients, names, request.signal)

  const rows = queues.map(({ name, waiting, active, delayed, failed }) => [
    html`<a href="${rooted(address('queues', name))}">${name}</a>`,
    number(waiting),
    number(active),
    number(delayed),
    failed ? html`<a class="bad" href="${rooted(statePath(name, 'failed'))}">${number(failed)}</a>` : number(failed)
  ])
  const none = 'There are no queues yet. A program creates one with kafka.queue(name).'

  return {
    title: 'Queues',
    isLive: true,
    main: html`<h1>Queues ${asOf(clients.world.clock.now())}</h1>
${countNotes(queues)}
${table(['Queue', '#Waiting', '#Active', '#Delayed', '#Failed'], rows, none)}
${pager(paging, 'queue', query)}`
  }
}

/** For the overview page, which must load even if the queues cannot be read. */
export async function failedJobNotes(clients: Call['clients']): Promise<Html[]> {
  const { topics } = await clients.catalog.read({ isFresh: false, mayBeOutdated: true })
  const available = topics.filter(({ offline }) => offline === 0).map(({ name }) => name)
  const findings = await queueNotices(clients, available, { isQuick: true }).catch(() => [])

  return findings.map(({ what, examples }) => {
    const links = examples.map((name) => html` <a href="${rooted(statePath(name, 'failed'))}">${name}</a>`)
    return html`<p class="note warning"><strong>${what}.</strong>${links}</p>`
  })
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

async function queuePage({ clients, params: { queue }, query, request: { signal } }: Call): Promise<Page> {
  const state = query.get('state') ?? 'waiting'
  const [counts] = await countQueues(clients, [queue], signal)
  const { waiting, active, delayed, failed } = counts

  const pages = Math.max(1, Math.ceil((failed ?? 0) / JOBS_SHOWN))
  const page = Math.min(wholeNumber(query.get('page'), 'page') || 1, pages)
  const paging = state === 'failed' && { offset: (page - 1) * JOBS_SHOWN, order: 'newest' }
  const { jobs, limit } = await listFirstJobs(clients, {
    queue,
    state,
    ...paging,
    valueBytesMax: PREVIEW_BYTES,
    signal
  })

  const tabs = Object.entries(TABS).map(([each, label]) => {
    const current = each === state && html` aria-current="page"`
    return html`<a href="${rooted(statePath(queue, each))}"${current}>${label}</a>`
  })
  const workers = rooted(address('groups', queueLayout(queue).groupId))

  return {
    title: queue,
    // The rows of failed jobs must not shift while the user is about to click a button.
    isLive: state !== 'failed',
    main: html`<h1>${queue} ${asOf(clients.world.clock.now())}</h1>
${tiles({ Waiting: number(waiting), Active: number(active), Delayed: number(delayed), Failed: number(failed) })}
${countNotes([counts])}${outcomeNote(query)}
<nav class="tabs" aria-label="Jobs">${tabs}</nav>
${jobs === undefined ? empty(`Apache Kafka cannot list ${state} jobs.`) : jobTable(counts, state, jobs)}
${paging && pages > 1 && pager({ total: failed ?? 0, page, pages }, 'failed job', new URLSearchParams({ state }))}
<p class="hint">${!paging && jobs?.length === limit && `These are the first ${limit} jobs. `}
Workers are the members of <a href="${workers}">its group</a>, which exists once the first has started.</p>`
  }
}

/** Lists fewer jobs if they are large, and none if the brokers cannot list them. */
async function listFirstJobs(
  clients: Call['clients'],
  query: Parameters<typeof listJobs>[1],
  limit = JOBS_SHOWN
): Promise<{ jobs: JobRow[] | undefined; limit: number }> {
  try {
    return { jobs: await listJobs(clients, { ...query, limit }), limit }
  } catch (error) {
    const code = error instanceof KafkaError ? error.code : undefined
    if (code === 'UNSUPPORTED_VERSION') return { jobs: undefined, limit }
    if (code === 'MESSAGE_TOO_LARGE' && limit > 1) return listFirstJobs(clients, query, Math.floor(limit / 3))
    throw error
  }
}

function jobTable({ name, failed }: QueueRow, state: string, jobs: readonly JobRow[]): Html {
  if (jobs.length === 0) return empty(`There are no ${state} jobs.`)
  const cells = ({ time, key, value }: JobRow): Part[] => [timeAt(time), key ?? '', shown(value)]

  if (state === 'delayed') return table(['Due', 'Key', 'Value'], jobs.map(cells))
  if (state === 'waiting') {
    const activeTag = html` <span class="tag good">active</span>`
    const rows = jobs.map((job) => [html`${job.id}${job.state === 'active' && activeTag}`, ...cells(job)])
    return table(['Id', 'Added', 'Key', 'Value'], rows)
  }

  const retryAll = confirmButton('Run all again', {
    path: address('queues', name, 'retry'),
    fields: { all: 'true' },
    question: `Run all failed jobs of ${name} again? It has ${number(failed)} now.`
  })
  const rows = jobs.map((job) => [job.id, ...cells(job), errorCell(job), number(job.attempts), jobButtons(name, job)])
  return html`<div class="buttons">${retryAll}</div>
${table(['Id', 'Failed', 'Key', 'Value', 'Error', '#Attempts', ''], rows)}`
}

function errorCell({ error, cause, stack }: JobRow): Html {
  const causes = cause?.split('\n').map((line) => html`<br>Caused by ${line}`)
  return html`${error}${causes}${stack !== undefined && html`<details><summary>Stack</summary><pre>${stack}</pre></details>`}`
}

function jobButtons(queue: string, { id = '' }: JobRow): Html {
  const question = `Delete the failed job ${id}? It will never run.`
  return html`<div class="buttons"><form method="post" action="${rooted(address('queues', queue, 'retry'))}">
<input type="hidden" name="id" value="${id}"><button>Run again</button></form>
${confirmButton('Discard', { path: address('queues', queue, 'remove'), fields: { id }, question })}</div>`
}

async function resolve(
  { clients, params: { queue }, request }: Call,
  action: FailedJobsAction['action']
): Promise<Redirect> {
  const form = parseForm(request.body)
  const ids = form.get('all') === 'true' ? 'all' : form.getAll('id')
  if (ids.length === 0) throw new HttpError(400, 'Specify the id of a failed job')

  const count = await resolveFailedJobs(clients, { queue, action, ids })
  return { location: `${statePath(queue, 'failed')}&${action}=${count}` }
}

/** Reports the outcome of the last retry or discard. */
function outcomeNote(query: URLSearchParams): Part {
  const count = wholeNumber(query.get('retry') ?? query.get('remove'), 'The number of jobs')
  if (count === undefined) return false
  if (count === 0) return html`<p class="note">Nothing has changed: it was run again or discarded before.</p>`

  const jobs = counted(count, 'job')
  return html`<p class="note good">${query.has('retry') ? `${jobs} will run again.` : `Discarded ${jobs}.`}</p>`
}
