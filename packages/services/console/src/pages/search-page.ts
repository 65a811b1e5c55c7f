// Follows an id through several topics. Each request returns a part of the search, and the script merges the parts.
import { type FoundInTopics, Refusal, searchHint, searchTopics, type TopicRecord } from '@odradek/operations'
import { readDeadLetter } from '@odradek/operations/dead-letter'
import { describeUndecoded } from '@odradek/operations/undecoded'
import { parseTopicsQuery } from '../api/requests.ts'
import { readFlag } from '../http.ts'
import type { Call, Route } from '../router.ts'
import { type Html, html, rooted } from './html.ts'
import { address, counted, number, type Page, timeAt, withQuery } from './page-parts.ts'
import { headerLine, outcomeTag, shown, showReason } from './record-row.ts'

const TITLE = 'Follow an id'

export const searchRoutes: readonly Route<Page>[] = [
  { method: 'GET', path: '/search', permission: 'broker: filtered', run: searchPage }
]

async function searchPage({ clients, query, request }: Call): Promise<Page> {
  const head = html`<h1>${TITLE}</h1>${searchForm(query)}`
  if (!query.get('search')?.trim()) return { title: TITLE, main: head }

  try {
    const found = await searchTopics(clients, parseTopicsQuery(query), request.signal)
    return { title: TITLE, main: html`${head}${results(query, found)}` }
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== 'USAGE') throw error
    return { title: TITLE, main: html`${head}<p class="note error">${error.message}</p>`, status: 400 }
  }
}

function searchForm(query: URLSearchParams): Html {
  const value = (name: string): string => query.get(name) ?? ''
  return html`<form class="reading"><label>Id or search<input type="search" name="search" data-search required value="${value('search')}" placeholder="o-17, or value.orderId = 17"></label>
<label>Topics or queues<input name="topics" value="${value('topics')}" placeholder="all, or orders, shop.*"></label>
<label>Since<input name="since" value="${value('since')}" placeholder="YYYY-MM-DD HH:MM" data-time></label>
<label class="check"><input type="checkbox" name="partial" value="true"${readFlag(query, 'partial') && html` checked`}>Also inside longer ids</label><button class="main">Search</button></form>
<p class="hint">A topic includes the retry topics, dead letters and failed jobs that are named after it. Leave the topics empty to search all that you may see.</p>`
}

function results(query: URLSearchParams, found: FoundInTopics): Html {
  const { records, searched, unsearched, topicCount, remainingTopics, nextId } = found
  const search = query.get('search')?.trim() ?? ''
  const hint = searchHint(search)
  const scanned = searched.reduce((sum, one) => sum + one.scanned, 0)
  const remaining = searched.at(-1)?.remaining ?? 0

  const undecoded = searched.map(
    ({ topic, undecoded }) =>
      undecoded &&
      html`<li data-topic="${topic}" data-count="${undecoded.count}" data-reason="${undecoded.reason}"><strong>${topic}</strong>: <span>${describeUndecoded(undecoded)}</span></li>`
  )
  const gaps = [
    ...unsearched.map(({ topic, reason }) => html`<li><strong>${topic}</strong>: ${reason}</li>`),
    ...undecoded.filter(Boolean)
  ]
  const names = Array.from(new Set(searched.map(({ topic }) => topic)), (topic) => html`<li>${topic}</li>`)
  const none = nextId === undefined ? 'No match among the records that were searched.' : 'No match so far.'

  return html`${hint !== undefined && html`<p class="note">${hint}</p>`}
<p class="hint" id="progress" data-scanned="${scanned}" data-remaining="${remaining}" data-topics="${topicCount}" data-remaining-topics="${remainingTopics}"><span>${counted(scanned, 'record')} searched, ${number(topicCount - remainingTopics)} of ${counted(topicCount, 'topic')} done.</span></p>
<div class="note warning" id="gaps"${gaps.length === 0 && html` hidden`}>Not searched:<ul>${gaps}</ul></div>
<div class="scroll"><table id="trail"><thead><tr><th class="time">Time</th><th>Topic</th><th>Key</th><th>Value</th></tr></thead><tbody>${records.map((record) => trailRow(record, search))}</tbody></table></div>
${records.length === 0 && html`<p class="hint" id="empty">${none}</p>`}
<div class="buttons">${nextId !== undefined && html`<a class="button" rel="next" href="${withQuery(query, { after: nextId })}">Continue</a>`}</div>
<details><summary>Searched topics</summary><ul id="searched">${names}</ul></details>`
}

function trailRow(record: TopicRecord, search: string): Html {
  const { topic, partition, offset, timestamp, key, value } = record
  const link = html`<a href="${rooted(address('topics', topic, 'records', partition, offset))}">${topic} <small>${partition}:${offset}</small></a>`
  const kind = readDeadLetter(record) && (topic.endsWith('.jobs.failed') ? 'failed job' : 'dead letter')
  // A dead letter has many headers, so only those that can explain the match are shown.
  const headers = record.headers.filter(
    (one) => !kind || search.includes(`.${one.key}`) || `${one.key} ${one.value?.text}`.includes(search)
  )
  return html`<tr data-timestamp="${timestamp}"><td class="time">${timeAt(timestamp, true)}</td><td>${link} ${outcomeTag(record)}${kind && html`<small class="tag error">${kind}</small>`}</td>
<td class="key">${shown(key, { knownFormat: value?.decoded?.format, search })}</td><td class="value">${shown(value, { search })}${showReason(record)}${headerLine({ ...record, headers })}</td></tr>`
}
