// The view of a queue's page: its tab, filter, search, order and page. Every form carries it, and returns to it.
import { readJobFilter } from '@odradek/operations/queues'
import type { JobFilter } from '@odradek/queue'
import { address } from '../page-parts.ts'

const PARAMETERS = ['state', 'group', 'batch', 'id', 'search', 'sort', 'page', 'after']

export class View {
  readonly queue: string
  /** Has no empty parameter, and no outcome of an earlier action. */
  readonly query: URLSearchParams
  readonly filter: JobFilter

  constructor(queue: string, given: URLSearchParams) {
    this.queue = queue
    this.query = new URLSearchParams(PARAMETERS.map((name) => [name, given.get(name) ?? '']).filter(([, text]) => text))
    this.filter = readJobFilter((name) => this.query.get(name))
  }

  /** The view from which a form was sent. */
  static of(queue: string, form: URLSearchParams): View {
    return new View(queue, new URLSearchParams(form.get('view') ?? ''))
  }

  get state(): string {
    return this.query.get('state') ?? 'waiting'
  }

  /** The hidden field of a form. */
  get field(): { view: string } {
    return { view: String(this.query) }
  }

  /** The fields that restrict an action to the filter. In a form, `id` is that of a listed job. */
  get filterFields(): Record<string, string> {
    const { id, ...scope } = this.filter
    return { ...scope, ...(id !== undefined && { customId: id }) }
  }

  /** The address of this view. An empty value removes its parameter. */
  with(changes: Readonly<Record<string, string>> = {}): string {
    const entries = Object.entries({ ...Object.fromEntries(this.query), ...changes }).filter(([, text]) => text)
    return `${address('queues', this.queue)}${entries.length > 0 ? `?${new URLSearchParams(entries)}` : ''}`
  }

  /** The address of the first page of a tab. */
  open(state: string, filter = this.filter): string {
    return `${address('queues', this.queue)}?${new URLSearchParams({ state, ...(filter as Record<string, string>) })}`
  }
}
