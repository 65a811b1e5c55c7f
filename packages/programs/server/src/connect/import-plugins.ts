// Imports the plug-ins of a package. Lightweight child processes use this module too, so it loads nothing else.
import { pathToFileURL } from 'node:url'
import type { Plugin } from '@odradek/connect'

/** Does not validate the plug-ins. */
export async function importPlugins(entry: string): Promise<Plugin[]> {
  const module = await import(pathToFileURL(entry).href)
  const exported: unknown = module.default?.default ?? module.default ?? module
  return Array.isArray(exported) ? exported : [exported as Plugin]
}
