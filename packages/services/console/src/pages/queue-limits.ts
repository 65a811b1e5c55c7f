// A queue's pause and limits, and the forms that change them.

import { controlQueue, describeRate, parseLimits, parsePauseMs, type QueueRow } from '@odradek/operations/queues'
import type { Queue, QueueLimits } from '@odradek/queue'
import { HttpError } from '../http.ts'
import { requireAsShown, shownInput } from '../previews.ts'
import type { Route } from '../router.ts'
import { type Html, html, type Part, rooted } from './html.ts'
import { action, address, number, parseForm, type Redirect, timeAt } from './page-parts.ts'

export const queueLimitRoutes: readonly Route<Redirect>[] = [
  createRoute('pause', (queue, form) => {
    const duration = form.get('for')?.trim()
    return queue.pause({ forMs: duration ? parsePauseMs(duration) : undefined })
  }),
  createRoute('resume', (queue) => queue.resume()),
  createRoute('limits', (queue, form) => {
    if (!['concurrency', 'concurrencyPerGroup', 'rate'].some((name) => form.has(name))) {
      throw new HttpError(400, 'Specify a concurrency or a rate')
    }
    const read = (name: string) => (form.has(name) ? form.get(name)?.trim() || 'none' : undefined)
    return queue.setLimits(
      parseLimits({
        concurrency: read('concurrency'),
        concurrencyPerGroup: read('concurrencyPerGroup'),
        rate: read('rate')
      })
    )
  })
]

/** The state that a form replaces: Save sets all limits, and the other forms set the pause. */
const replacedBy = (step: string, { pause, concurrency, concurrencyPerGroup, rate }: QueueRow | QueueLimits) =>
  step === 'limits' ? [concurrency, concurrencyPerGroup, rate?.jobs, rate?.perMs] : [pause?.since, pause?.until]

function createRoute(step: string, change: (queue: Queue, form: URLSearchParams) => Promise<void>): Route<Redirect> {
  return {
    method: 'POST',
    path: `/queues/{queue}/${step}`,
    permission: 'broker: AlterConfigs topic',
    async run({ clients, params, request }) {
      const form = parseForm(request.body)
      const changed = step === 'limits' ? 'the limits have changed' : 'the pause has changed'
      await controlQueue(clients, params.queue, async (queue) => {
        await requireAsShown(form, changed, async () => replacedBy(step, await queue.limits()))
        await change(queue, form)
      })
      return { location: address('queues', params.queue) }
    }
  }
}

/** For the list of queues. The pause or limit that holds jobs back is highlighted. */
export function limitTags({ pause, concurrency, concurrencyPerGroup, rate, heldBy }: QueueRow): Html {
  const tag = (reason: QueueRow['heldBy'], text: string): Html =>
    heldBy === reason
      ? html` <span class="tag warning">${text}${reason !== 'pause' && ',\u00a0reached'}</span>`
      : html` <span class="tag">${text}</span>`
  return html`${pause && tag('pause', 'paused')}${concurrency !== undefined && tag('concurrency', `${number(concurrency)}\u00a0at\u00a0once`)}${concurrencyPerGroup !== undefined && tag('group', `${number(concurrencyPerGroup)}\u00a0per\u00a0group`)}${rate && tag('rate', describeRate(rate))}`
}

export function limitSection(row: QueueRow): Html {
  const { name, pause, concurrency, concurrencyPerGroup, rate, limitsProblem } = row
  const open = (step: string) =>
    html`<form method="post" action="${rooted(address('queues', name, step))}">${shownInput(replacedBy(step, row))}`

  const resumeForm = html`${open('resume')}<button class="main">Resume</button></form>`
  const pauseForm = html`${open('pause')}<label>For<input name="for" placeholder="until resumed"></label>
<button class="main">Pause</button><p class="hint">Write a time such as <code>30min</code> or <code>2h</code>. Running jobs finish, and jobs can still be added.</p></form>`
  const limitsForm = html`${open('limits')}<label>Concurrency<input name="concurrency" inputmode="numeric" size="8" placeholder="none" value="${concurrency === undefined ? '' : String(concurrency)}"></label>
<label>Concurrency per group<input name="concurrencyPerGroup" inputmode="numeric" size="8" placeholder="none" value="${String(concurrencyPerGroup ?? '')}"></label>
<label>Rate<input name="rate" size="12" placeholder="none" value="${rate && describeRate(rate)}"></label>
<button class="main">Save</button><p class="hint">The limits apply to all workers together. Write a rate such as <code>100/min</code> or <code>5/10s</code>. An empty field removes its limit.</p></form>`

  // Saving the empty form would remove limits that this user cannot see.
  if (limitsProblem !== undefined) return html`<p class="hint">The pause and limits are unknown: ${limitsProblem}</p>`
  if (row.problem !== undefined) return html``
  return html`${pauseNote(row)}${limitNote(row)}
<div class="buttons">${pause && resumeForm}${action(pause ? 'Change the pause' : 'Pause', pauseForm)}${action('Set limits', limitsForm)}</div>`
}

/** For the pages of a queue's group. */
export const queueHint = (queue: string): Html =>
  html`<p class="hint">This group runs the jobs of the queue <a href="${rooted(address('queues', queue))}">${queue}</a>. Manage its jobs there: a change of the offsets would delete or repeat jobs.</p>`

export function pauseNote({ pause }: QueueRow): Part {
  if (pause === undefined) return false
  const end = pause.until === null ? 'it is resumed' : timeAt(pause.until)
  return html`<p class="note warning"><strong>Paused${pause.by === 'worker' && ' by a worker'}</strong> since ${timeAt(pause.since)}. No job starts until ${end}.</p>`
}

export function limitNote({ concurrency, concurrencyPerGroup, rate, heldBy }: QueueRow): Part {
  if ((concurrency ?? concurrencyPerGroup ?? rate) === undefined) return false
  const isHeld = heldBy !== undefined && heldBy !== 'pause'
  return html`<p class="note">${concurrency !== undefined && `Concurrency limit: ${number(concurrency)}. `}${concurrencyPerGroup !== undefined && `Limit per group: ${number(concurrencyPerGroup)}. `}${rate && `Rate limit: ${describeRate(rate)}. `}${isHeld && html`<strong>The ${heldBy} limit is holding jobs back.</strong>`}</p>`
}
