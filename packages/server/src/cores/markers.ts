// The folder of a core lies beside each directory of its node, because Apache Kafka refuses a log directory with a
// foreign folder in it. It ignores files, so a file in the node's directory records that the folder exists.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { coreMarkerName } from '@odradek/storage'

export const corePath = (path: string, core: number): string => (core === 1 ? path : `${path}-core-${core}`)
export const markerPath = (directory: string, core: number): string => join(directory, coreMarkerName(core))

export const parseMarkers = (names: readonly string[]): number[] =>
  names.flatMap((name) => /^core-(\d+)\.marker$/.exec(name)?.[1] ?? []).map(Number)

/** The further cores that have a folder beside the directory. */
export function markedCores(directory: string): number[] {
  try {
    return parseMarkers(readdirSync(directory))
  } catch {
    // The broker reports the problem with the directory at startup.
    return []
  }
}
