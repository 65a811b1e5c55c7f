// The settings of a topic or a broker with their value, source and meaning.

import { readTopicDurationMs } from '@odradek/base'
import type { ConfigEntry } from '@odradek/client'
import type { Setting } from '@odradek/operations'
import { type Html, html, type Part } from './html.ts'
import { byteSize, duration, table } from './page-parts.ts'

const sources: Readonly<Partial<Record<ConfigEntry['source'], string>>> = {
  DYNAMIC_TOPIC_CONFIG: 'this topic',
  DYNAMIC_BROKER_CONFIG: 'one broker',
  DYNAMIC_DEFAULT_BROKER_CONFIG: 'all brokers',
  STATIC_BROKER_CONFIG: "broker's file"
}

/** Topic-level overrides and retention settings come first. `edit` renders the form for a setting. */
export function settingsTable(settings: readonly Setting[], edit?: (setting: Setting) => Html): Html {
  const rank = ({ name, source }: Setting): number =>
    source === 'DYNAMIC_TOPIC_CONFIG'
      ? 0
      : /^(retention\.|cleanup\.)/.test(name)
        ? 1
        : source === 'DEFAULT_CONFIG'
          ? 3
          : 2
  const rows = settings
    .toSorted((a, b) => rank(a) - rank(b))
    .map((setting) => {
      const { name, value, source, isSensitive, documentation, defaultValue } = setting
      const shown = html`${isSensitive ? '(hidden)' : value === '' || value === null ? html`<em>empty</em>` : value}${inUnits(setting)}`
      const isOwn = source === 'DYNAMIC_TOPIC_CONFIG'
      return [
        // Apache Kafka writes its descriptions in HTML.
        html`<code>${name}</code><br><small>${documentation?.replace(/<\/?(a|b|br|code|em|i|li|ol|p|pre|ul)\b[^>]*>/g, '')}</small>`,
        edit === undefined
          ? shown
          : html`<details><summary title="Change ${name}">${shown}</summary>${edit(setting)}</details>`,
        html`<span class="tag ${isOwn && 'own'}">${sources[source] ?? 'default'}</span>${isOwn && defaultValue !== undefined && html`<br><small>default: ${defaultValue}</small>`}`
      ]
    })
  return html`<div class="configs">${table(['Setting', 'Value', 'Source'], rows)}</div>`
}

function inUnits({ name, value }: Setting): Part {
  const unit = /\.(ms|bytes)$/.exec(name)?.[1]
  const amount = Number(value)
  if (unit === undefined || !(amount > 0 || (amount === -1 && name.includes('retention.')))) return undefined
  const isEndless = amount === -1 || amount > 2 ** 62
  return html` <small>${isEndless ? 'no limit' : unit === 'ms' ? (amount < 1000 ? `${amount} ms` : duration(amount)) : byteSize(amount)}</small>`
}

/** How long a topic keeps its records, in a few words. */
export function retentionText(settings: readonly Setting[] = []): string {
  const [policy, ms, bytes] = ['cleanup.policy', 'retention.ms', 'retention.bytes'].map(
    (name) => settings.find((one) => one.name === name)?.value
  )
  if (policy === undefined) return '?'
  const keptMs = readTopicDurationMs(ms, Infinity)
  const time = keptMs < Infinity && (keptMs < 1000 ? `${keptMs} ms` : duration(keptMs))
  const limits = policy?.includes('delete') ? [time, Number(bytes) >= 0 && byteSize(Number(bytes))] : []
  return [policy?.includes('compact') && 'compacted', ...limits].filter(Boolean).join(', ') || 'forever'
}
