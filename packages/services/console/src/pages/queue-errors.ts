// The failed jobs of a queue, grouped by their error.
import type { ErrorGroup, ErrorGroups } from '@odradek/operations/queues'
import { type Html, html } from './html.ts'
import { address, confirmButton, counted, number, table, timeAt } from './page-parts.ts'

export function errorGroupTable(queue: string, { groups, otherCount }: ErrorGroups): Html {
  const rows = groups.map((group) => [
    html`<div class="job-error">${group.error}${describeMessages(group).map((line) => html`<small>${line}</small>`)}</div>`,
    number(group.count),
    timeAt(group.firstFailedAt),
    timeAt(group.lastFailedAt),
    groupButtons(queue, group)
  ])
  const others = otherCount > 0 && ` Not shown: ${counted(otherCount, 'job')} with other errors.`

  return html`${table(['Error', '#Jobs', 'First failed', 'Last failed', ''], rows, 'There are no failed jobs.')}
${rows.length > 0 && html`<p class="hint"># stands for an id or a number. The buttons affect only the jobs counted here, not those that fail later.${others}</p>`}`
}

/** One line for each kind of message that the group's buttons affect. */
function describeMessages({ error, example, messages }: ErrorGroup): string[] {
  const lines = messages.length > 1 ? messages.map((one) => `${number(one.count)} × ${one.error}`) : []
  const isShown = example === error || (lines.length > 0 && messages.some((one) => one.error === example))
  return isShown ? lines : [...lines, `Latest: ${example}`]
}

function groupButtons(queue: string, { id, count, messages }: ErrorGroup): Html {
  const error = messages.map((one) => `${number(one.count)} × ${one.error}`).join('\n')
  const fields = { errorGroup: id }
  const jobs = `${counted(count, 'failed job')} with ${messages.length > 1 ? 'these errors' : 'this error'}`
  const retry = { path: address('queues', queue, 'retry'), fields, question: `Run ${jobs} again?\n\n${error}` }
  const remove = { path: address('queues', queue, 'remove'), fields, question: `Delete ${jobs} for good?\n\n${error}` }
  return html`<div class="buttons job-buttons">${confirmButton('Run again', retry)}${confirmButton('Discard', remove)}</div>`
}
