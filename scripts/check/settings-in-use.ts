// Lists the settings that the sources read, to be compared with packages/foundation/config/src/effects.ts.

import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ConfigDefinition } from '@odradek/config'
import { brokerConfigDefinitions, groupConfigDefinitions, topicConfigDefinitions } from '@odradek/config'
import { CommandSetting, QueueSetting } from '@odradek/protocol'
import { effectsByProperty } from '../../packages/foundation/config/src/effects.ts'
import { boundNames } from '../../packages/foundation/config/src/resource-configs.ts'

const root = join(import.meta.dirname, '../..')

/** Names of broker, topic and group settings that a source outside of packages/foundation/config reads. */
export function settingsInUse(): { broker: string[]; topic: string[]; group: string[] } {
  const files = globSync('packages/*/*/src/**/*.ts', { cwd: root }).filter(
    (file) => !file.startsWith('packages/foundation/config/') && !file.includes('generated')
  )
  // The broker asks the functions of these files, instead of reading their settings itself.
  files.push(
    'packages/foundation/config/src/broker/remote-settings.ts',
    'packages/foundation/config/src/cluster/growth.ts'
  )
  let text = files.map((file) => readFileSync(join(root, file), 'utf8')).join('\n')
  for (const [key, name] of Object.entries(CommandSetting)) text = text.replaceAll(`CommandSetting.${key}`, `'${name}'`)
  for (const [key, name] of Object.entries(QueueSetting)) text = text.replaceAll(`QueueSetting.${key}`, `'${name}'`)
  const read = new Set(
    [
      ...text.matchAll(
        /\b(?:get|getForListener|getForMechanism|isSet|resolveGroupConfig|ownSetting)\(\s*(?:[\w.#]+,\s*){0,2}'([a-z0-9.]+)'/g
      )
    ].map((match) => match[1])
  )
  // It is read only to be refused.
  read.delete('remote.log.storage.manager.class.path')
  const properties = Object.entries(effectsByProperty()).filter(([property]) =>
    new RegExp(`onfig\\.${property}\\b`).test(text)
  )
  const within = (definitions: ReadonlyMap<string, ConfigDefinition>, names: Iterable<string>) =>
    [...new Set(names)].filter((name) => definitions.has(name)).sort()
  // Group settings fall back to broker settings, and stay within their bounds.
  const ofGroups = within(groupConfigDefinitions, read).flatMap((name) => [`group.${name}`, ...boundNames({ name })])
  return {
    broker: within(brokerConfigDefinitions, [...read, ...ofGroups, ...properties.flatMap(([, names]) => names)]),
    topic: within(topicConfigDefinitions, [...read, ...properties.flatMap(([, names]) => names)]),
    group: within(groupConfigDefinitions, read)
  }
}
