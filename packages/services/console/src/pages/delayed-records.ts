// Shows delayed records, which wait for their `deliverAt` time. They have offsets, but consumers do not receive them
// yet.
import type { Backlog } from '@odradek/client'
import type { Clients, Setting } from '@odradek/operations'
import { PREVIEW_BYTES, toContent } from '@odradek/operations/contents'
import { tryBacklog } from '@odradek/operations/queues'
import { html, type Part } from './html.ts'
import { counted, table, timeAt } from './page-parts.ts'
import { shown } from './record-row.ts'

const SHOWN_MAX = 10

/** A topic on which delayed delivery was turned off may still have pending records, so any explicit value counts. */
export function mayDelay(settings: readonly Setting[] = []): boolean {
  return settings.some(({ name, source }) => name === 'odradek.deliver.at.enable' && source !== 'DEFAULT_CONFIG')
}

export async function readDelayed(
  { admin }: Clients,
  topic: string,
  settings: readonly Setting[] | undefined
): Promise<Backlog | undefined> {
  return mayDelay(settings) ? await tryBacklog(admin, topic, { limit: SHOWN_MAX }) : undefined
}

export function delayedTable(backlog: Backlog | undefined): Part {
  if (backlog === undefined || backlog.delayed === 0) return false

  const rows = backlog.delayedRecords.map(({ deliverAt, partition, key, value }) => [
    timeAt(deliverAt),
    partition,
    shown(toContent(key, PREVIEW_BYTES)),
    shown(toContent(value, PREVIEW_BYTES))
  ])
  return html`<h2>${counted(backlog.delayed, 'delayed record')} <small>the soonest first</small></h2>
<p class="hint">Consumers, searches and exports get them when they are due.</p>
${table(['Due', '#Partition', 'Key', 'Value'], rows)}`
}
