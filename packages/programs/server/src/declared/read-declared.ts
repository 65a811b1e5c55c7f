// The entry point for startup declarations. The rest of this folder loads only if there are any.
import type { BrokerConfig } from '@odradek/config'
import type { Declared, DeclaredOptions } from './declared.ts'

export type { Declared } from './declared.ts'

/**
 * Reads the declarations in the settings and options. Rejects with the file, line and cause of any error, so call it
 * before opening listeners.
 */
export async function readDeclared(config: BrokerConfig, options: DeclaredOptions): Promise<Declared | undefined> {
  const hasSettings = config.get('odradek.apply.files').length > 0 || Boolean(config.get('odradek.apply.topics'))
  if (!config.isBroker || (!hasSettings && !options.given?.length && !options.adaptUsers)) return undefined
  return (await import('./declared.ts')).Declared.read(config, options)
}
