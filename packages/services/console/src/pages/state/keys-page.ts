// The current value of each key of a topic, and the state stores of a Streams application.
import {
  type Clients,
  type CurrentValue,
  type CurrentValues,
  findStore,
  type Group,
  type KeyQuery,
  readCurrentValues,
  readPartitions,
  readStores,
  type Store,
  wholeNumber
} from '@odradek/operations'
import { HttpError } from '../../http.ts'
import type { Call, Route } from '../../router.ts'
import { type Html, html, type Part, rooted } from '../html.ts'
import { address, counted, empty, heading, type Page, table, timeAt, withQuery } from '../page-parts.ts'
import { shown } from '../record-row.ts'

const KEYS_PER_PAGE = 100
/** The kinds that the user can choose for a changelog without a description. */
const KINDS = ['key-value', 'versioned', 'window', 'session']

export const keyRoutes: readonly Route<Page>[] = [
  { method: 'GET', path: '/topics/{topic}/keys', permission: 'broker: Read topic', run: keysPage }
]

async function keysPage({ clients, params: { topic }, query, request }: Call): Promise<Page> {
  const { length: partitions } = await readPartitions(clients.admin, topic)
  const store = await findStore(clients, topic, request.signal)
  const kind = query.get('kind') || undefined
  if (kind !== undefined && !KINDS.includes(kind)) throw new HttpError(400, `kind must be one of ${KINDS.join(', ')}`)

  const wanted: KeyQuery = {
    topic,
    partition: wholeNumber(query.get('partition'), 'partition'),
    layout: store?.kind === undefined ? { kind } : store,
    key: query.get('key') || undefined,
    after: query.get('after') ?? undefined,
    limit: KEYS_PER_PAGE
  }
  const found = await readCurrentValues(clients, wanted, request.signal)
  const isUndescribed = topic.endsWith('-changelog') && store?.kind === undefined
  const next =
    found.nextId !== undefined &&
    html`<div class="buttons"><a class="button" rel="next" href="${withQuery(query, { after: found.nextId })}">Show the next keys</a></div>`
  return {
    title: `Current values of ${topic}`,
    main: html`${heading('topics', topic, 'Current values')}${lookupForm(query, partitions, isUndescribed)}
${isUndescribed ? html`<p class="note">The kind of this store is unknown, because no topology description of it could be read. Choose it to see the windows of its keys.</p>` : store && storeNote(store)}
${gapNotes(found, wanted)}${summary(found)}${valueTable(found, wanted)}${next}`
  }
}

function lookupForm(query: URLSearchParams, partitions: number, offersKinds: boolean): Html {
  const select = (name: string, first: string, choices: readonly string[]) =>
    html`<select name="${name}"><option value="">${first}</option>${choices.map((one) => html`<option${query.get(name) === one && html` selected`}>${one}</option>`)}</select>`
  const numbers = Array.from({ length: partitions }, (_, partition) => String(partition))
  return html`<form><label>Key<input type="search" name="key" value="${query.get('key') ?? ''}" placeholder="one whole key"></label>
<label>Partition${select('partition', 'all', numbers)}</label>
${offersKinds && html`<label>Kind of store${select('kind', 'unknown', KINDS)}</label>`}<button class="main">Look up</button></form>`
}

function storeNote({ applicationId, name, kind }: Store): Html {
  const expiry = (kind === 'window' || kind === 'session') && ' Its changelog may still have windows that have expired.'
  return html`<p class="hint">The ${kind} store ${name} of <a href="${rooted(address('groups', applicationId))}">${applicationId}</a>, without the changes that are still in the application's cache.${expiry}</p>`
}

function gapNotes({ offline, unread, undecoded, values }: CurrentValues, { topic, layout }: KeyQuery): Part {
  const effect = layout.kind === 'versioned' ? ', and a value may not be the latest version' : ''
  const problem = values.flatMap(({ key, value }) => value?.problem ?? key?.problem ?? [])[0]
  const notes = [
    offline.length > 0 &&
      `This answer is partial: ${offline.map((partition) => `${topic}-${partition}`).join(', ')} cannot be read, because no leader is running.`,
    unread > 0 &&
      `This answer is partial: the oldest ${counted(unread, 'offset')} could not be read in time. Keys that were last written there are missing${effect}. Choose one partition to read further.`,
    undecoded > 0 &&
      `This answer is partial: the keys of ${counted(undecoded, 'record')} seem to need a schema, and could not be decoded.`,
    values.some(({ newer }) => newer !== undefined) &&
      'The marked keys have a newer record in another partition, as happens after partitions are added. Compaction works within a partition, so consumers still read both records.',
    problem !== undefined && `Some records are not decoded. ${problem}.`
  ]
  return notes.map((text) => text && html`<p class="note warning">${text}</p>`)
}

function summary({ values, scanned, keyless, unstable, nextId }: CurrentValues): Html {
  return html`<p class="hint">${counted(values.length, 'value')}${nextId !== undefined && ' on this page'}, from ${counted(scanned, 'committed record')}.
${keyless > 0 && `Omitted: ${counted(keyless, 'record')} without a key.`}
${unstable > 0 && `Not read: the newest ${counted(unstable, 'offset')}, from an open transaction on.`}</p>`
}

function valueTable(found: CurrentValues, { topic, key, after }: KeyQuery): Html {
  const { values, offline, unread, undecoded, nextId } = found
  if (values.length === 0) {
    const isComplete = offline.length + unread + undecoded === 0 && nextId === undefined
    const none = after ? 'There are no further values.' : key ? `The key ${key} has no value.` : 'No key has a value.'
    return empty(isComplete ? none : 'No value was found so far.')
  }

  const hasWindows = values.some(({ window }) => window !== undefined)
  const windowCell = ({ window }: CurrentValue): Html =>
    html`<td class="window">${window && [window.end === undefined && 'from ', timeAt(window.start), window.end !== undefined && [' to ', timeAt(window.end)]]}</td>`
  const rows = values.map((one) => {
    const { partition, offset, timestamp } = one
    const record = html`<a href="${rooted(address('topics', topic, 'records', partition, offset))}" title="Partition ${partition}, offset ${offset}">${partition}:${offset}</a>`
    return html`<tr><td class="key">${shown(one.key)}</td>${hasWindows && windowCell(one)}<td class="value">${newerTag(topic, one)}${shown(one.value)}</td><td class="time">${timeAt(timestamp)}</td><td class="number">${record}</td></tr>`
  })
  return html`<div class="scroll"><table class="current"><thead><tr><th>Key</th>${hasWindows && html`<th>Window</th>`}<th>Value</th><th class="time">Time</th><th class="number">Record</th></tr></thead><tbody>${rows}</tbody></table></div>`
}

const newerTag = (topic: string, { newer }: CurrentValue): Part =>
  newer &&
  html`<a class="tag warning" href="${rooted(address('topics', topic, 'records', newer.partition, newer.offset))}">${newer.isDeleted ? 'deleted' : 'replaced'} in partition ${newer.partition}</a> `

/** Nothing for other groups. A classic group without members does not reveal whether it is a Streams application. */
export async function storeTable(
  clients: Clients,
  { id, group }: { readonly id: string; readonly group: Group },
  signal: AbortSignal
): Promise<Part> {
  const mayBeStreams = /\bstreams?\b/.test(group.kind) || (group.type === 'consumer' && group.members.length === 0)
  if (!mayBeStreams) return undefined

  // The group's page must also open if the description cannot be read.
  const described = await readStores(clients, id, signal).catch(() => undefined)
  const changelogs = new Set(group.subtopologies?.flatMap((one) => one.changelogs))
  const stores = described ?? Array.from(changelogs, (topic) => ({ name: topic, topic, kind: undefined }))
  const rows = stores.map(({ name, topic, kind }) => [
    html`<a href="${rooted(address('topics', topic, 'keys'))}">${name}</a>`,
    kind ?? html`<em>unknown</em>`
  ])
  return rows.length > 0 && html`<h2>State stores</h2>${table(['Store', 'Kind'], rows)}`
}
