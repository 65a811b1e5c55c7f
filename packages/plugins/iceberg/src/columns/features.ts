// A table records the features that it was created with, and they are the defaults of their settings for that table.
// So a table of an earlier release or another program keeps its types, and publishes no further field.
//
//   odradek.features = evolve-schema,time-types,text-fallback

import { list, type Settings } from '@odradek/connect'
import type { ColumnOptions } from './options.ts'

const PROPERTY = 'odradek.features'

/** `given` are the options of the settings. `properties` is undefined for a table that is about to be created. */
export function resolveFeatures(given: ColumnOptions, properties: Settings | undefined): ColumnOptions {
  const has = (feature: string) => properties === undefined || list(properties[PROPERTY]).includes(feature)
  return {
    evolves: given.evolves ?? has('evolve-schema'),
    needsEvolutionChoice: given.evolves === undefined && !has('evolve-schema'),
    hasLogicalTypes: given.hasLogicalTypes ?? has('time-types'),
    fallsBackToText: given.fallsBackToText ?? has('text-fallback')
  }
}

/** The table properties that record the features of a new table. */
export function formatFeatures(given: ColumnOptions): Settings {
  const { evolves, hasLogicalTypes, fallsBackToText } = resolveFeatures(given, undefined)
  const features = [evolves && 'evolve-schema', hasLogicalTypes && 'time-types', fallsBackToText && 'text-fallback']
  return { [PROPERTY]: features.filter(Boolean).join() }
}
