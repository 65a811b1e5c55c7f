// The pages about the subjects of a schema registry.
import { type Clients, differenceLines, type SchemaSource, type SchemaVersion, schemaLines } from '@odradek/operations'
import { HttpError } from '../http.ts'
import type { Call, Route } from '../router.ts'
import { type Html, html, rooted } from './html.ts'
import { address, counted, type Page, pager, searchForm, table, tiles } from './page-parts.ts'

export const schemaRoutes: readonly Route<Page>[] = [
  { method: 'GET', path: '/schemas', run: (call) => withRegistry(call, listPage) },
  { method: 'GET', path: '/schemas/{subject}', run: (call) => withRegistry(call, subjectPage) }
]

const PAGE_SIZE = 50
const FORMATS: Readonly<Record<string, string>> = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' }

async function withRegistry(call: Call, render: (registry: SchemaSource, call: Call) => Promise<Page>): Promise<Page> {
  const { schemaRegistry }: Clients = call.clients
  if (schemaRegistry === undefined) throw new HttpError(404, 'This console runs without --schema-registry')
  try {
    return await render(await schemaRegistry(), call)
  } catch (error) {
    const { status, message } = error as { status?: number; message: string }
    // A 401 would make the browser ask for the console's own password.
    if (status === 401 || status === 403 || status === 404) throw new HttpError(status === 404 ? 404 : 403, message)
    throw error
  }
}

async function listPage(registry: SchemaSource, { query }: Call): Promise<Page> {
  const search = query.get('search') ?? ''
  const subjects = (await registry.subjects())
    .filter((name) => name.toLowerCase().includes(search.toLowerCase()))
    .sort()
  const pages = Math.max(1, Math.ceil(subjects.length / PAGE_SIZE))
  const page = Math.min(pages, Math.max(1, Math.floor(Number(query.get('page'))) || 1))
  const rows = await Promise.all(
    subjects.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE).map(async (subject) => {
      // The subject may have been deleted since the list was read.
      const latest = await registry.getVersion(subject, 'latest').catch(() => undefined)
      const link = html`<a href="${rooted(address('schemas', subject))}">${subject}</a>`
      return [link, FORMATS[latest?.schemaType ?? ''] ?? '?', latest?.version ?? '?', latest?.id ?? '?']
    })
  )
  const whenEmpty = search === '' ? 'The registry has no subjects.' : 'No subject has this name.'
  return {
    title: 'Schemas',
    main: html`<h1>Schemas</h1>${searchForm(search, 'Name of a subject')}
${table(['Subject', 'Format', '#Latest version', '#Schema id'], rows, whenEmpty, { query, current: '', columns: {} })}
${pager({ total: subjects.length, page, pages }, 'subject', query)}`
  }
}

async function subjectPage(registry: SchemaSource, { params: { subject }, query }: Call): Promise<Page> {
  const [versions, level] = await Promise.all([registry.versions(subject), registry.compatibilityLevel(subject)])
  const chosen = (name: string, byDefault: number | undefined): number | undefined => {
    const text = query.get(name)
    if (text === null || text === 'none') return text === null ? byDefault : undefined
    if (!versions.includes(Number(text))) throw new HttpError(404, `${subject} has no version ${text}`)
    return Number(text)
  }
  const version = chosen('version', undefined) ?? versions[versions.length - 1]
  const against = chosen('against', versions[versions.indexOf(version) - 1])
  const [shown, old] = await Promise.all([
    registry.getVersion(subject, version),
    against === undefined ? undefined : registry.getVersion(subject, against)
  ])
  const options = (selected: number | undefined) =>
    versions.toReversed().map((each) => html`<option${each === selected && html` selected`}>${each}</option>`)
  const references = shown.references.map(({ name, subject, version }) => [
    name,
    html`<a href="${rooted(address('schemas', subject))}?version=${version}">${subject}</a>`,
    version
  ])
  return {
    title: subject,
    main: html`<h1>${subject}</h1>
${tiles({ Format: FORMATS[shown.schemaType], Version: version, 'Schema id': shown.id, Compatibility: level ?? '?' })}
<form><label>Version<select name="version">${options(version)}</select></label>
<label>Compared with<select name="against"><option>none</option>${options(against)}</select></label><button>Show</button></form>
${difference(old, shown)}
${references.length > 0 && html`<h2>References</h2>${table(['Name', 'Subject', '#Version'], references)}`}`
  }
}

function difference(old: SchemaVersion | undefined, shown: SchemaVersion): Html {
  const lines = differenceLines(schemaLines(old ?? shown), schemaLines(shown))
  const count = (wanted: string) => counted(lines.filter(({ mark }) => mark === wanted).length, 'line')
  const rows = lines.map(({ mark, text }) =>
    mark === '+' ? html`<ins>+ ${text}</ins>` : mark === '-' ? html`<del>- ${text}</del>` : html`<span>  ${text}</span>`
  )
  return html`${old !== undefined && html`<p class="hint">From version ${old.version} to ${shown.version}: ${count('+')} added, ${count('-')} removed</p>`}
<pre class="difference">${rows}</pre>`
}
