// A core's directory is a sibling of each log directory of its node, because Apache Kafka rejects a log directory that
// contains an unknown subdirectory. Kafka ignores unknown files, so a marker file in the node's directory records that
// the sibling exists.

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { coreMarkerName } from '@odradek/storage'

export const corePath = (path: string, core: number): string => (core === 1 ? path : `${path}-core-${core}`)
export const markerPath = (directory: string, core: number): string => join(directory, coreMarkerName(core))

export const parseMarkers = (names: readonly string[]): number[] =>
  names.flatMap((name) => /^core-(\d+)\.marker$/.exec(name)?.[1] ?? []).map(Number)

/** Returns the additional cores that have a marker file in the directory. */
export function markedCores(directory: string): number[] {
  try {
    return parseMarkers(readdirSync(directory))
  } catch {
    // The broker reports the problem with the directory at startup.
    return []
  }
}
