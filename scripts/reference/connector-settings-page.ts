// The settings of the built-in connectors, as their REST interface describes them.
import assert from 'node:assert/strict'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import type { World } from '@odradek/world'
import { code, page, table } from './markdown.ts'
import { USUAL_SETTINGS } from './usual-connector-settings.ts'

const NAMES = [
  'PostgresSource',
  'PostgresPollingSource',
  'PostgresSink',
  'S3Sink',
  'IcebergSink',
  'ElasticsearchSink',
  'HttpSink',
  'FileStreamSource',
  'FileStreamSink'
]

function usualNames(connector: string, names: readonly string[]): string[] {
  return (USUAL_SETTINGS[connector]?.match(/\S+/g) ?? []).flatMap((pattern) => {
    const found = names.filter((name) =>
      pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern
    )
    assert.ok(found.length > 0, `${connector} has no setting ${pattern}`)
    return found
  })
}

export function connectorSettingsPage(isForSite: boolean): string {
  // A connector uses its world only when it runs.
  const connectors = ownConnectors({} as World, '')
  const sections = NAMES.map((name) => {
    const settings = connectors.find(({ aliases }) => aliases?.includes(name))?.settings
    assert.ok(settings !== undefined, `no connector is named ${name}`)
    const usual = isForSite ? [] : usualNames(name, Object.keys(settings))
    const described = Object.entries(settings).filter(([setting]) => !usual.includes(setting))
    const rows = described.map(([setting, { required, default: byDefault, values, doc = '' }]) => [
      code(setting),
      byDefault ? code(byDefault) : required ? 'required' : '',
      doc.replaceAll('*', '\\*') + (values === undefined ? '' : ` One of ${values.map(code).join(', ')}.`)
    ])
    const others = usual.length === 0 ? '' : `\n\nOther settings: ${usual.map(code).join(', ')}.`
    return [name, table(['setting', 'default', 'meaning'], rows) + others]
  })
  const scope = isForSite
    ? ''
    : '\nThat request and the site also describe the other settings below each table, which mean the same as in the Java connectors.'
  return page(
    'Settings of connectors',
    'The guides to the [sinks](../connect/sinks.md) and to [PostgreSQL](../connect/postgres.md) have examples. Under the class name of a Java connector some settings and defaults differ: `GET /connector-plugins/CLASS/config` lists them.' +
      scope,
    Object.fromEntries(sections)
  )
}
