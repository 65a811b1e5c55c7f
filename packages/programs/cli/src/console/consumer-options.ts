// The options of console consumers for groups and formatters.
import { keyValues, readSettings, type Settings } from '../tool/clients.ts'
import { type Options, type RenamingWords, UsageError } from '../tool/options.ts'
import { messageOf, ToolError, type ToolIo } from '../tool/tool.ts'
import { type FormatterConfig, formatterNamed } from './formatters.ts'
import type { Formatter } from './printable-record.ts'
import { findSchemaType } from './schema-classes.ts'

/**
 * A group may be named in several places, but they must agree. `configOption` is the name of the config file's option,
 * for the error message.
 */
export function oneGroup(
  options: Options,
  others: readonly (string | undefined)[],
  configOption: string
): string | undefined {
  const given = new Set([options.value('group'), ...others].filter((group) => group !== undefined))
  if (given.size > 1)
    throw new UsageError(
      `The group ids of --group, --consumer-property and --${configOption} do not match. Detected group ids: ${[...given].map((group) => `'${group}'`).join(', ')}`
    )
  const [group] = given
  return group
}

export async function createFormatter(
  options: Options,
  words: RenamingWords,
  io: ToolIo,
  client: Settings
): Promise<Formatter> {
  try {
    const property = options.renamed('property', 'formatter-property', io, words)
    const config: FormatterConfig = {
      ...(await readSettings(options.value('formatter-config'), io)),
      ...(options.value('key-deserializer') ? { 'key.deserializer': options.value('key-deserializer') } : {}),
      ...(options.value('value-deserializer') ? { 'value.deserializer': options.value('value-deserializer') } : {}),
      ...keyValues(options.values(property))
    }
    return await formatterNamed(options.value('formatter') as string, config, io, client)
  } catch (error) {
    // Not a UsageError, because the options table would bury the reason why the registry cannot be used.
    if (findSchemaType(options.value('formatter') as string, 'Formatter')) throw new ToolError(messageOf(error))
    throw new UsageError(messageOf(error))
  }
}
