// pgoutput remembers each table for as long as a stream lasts, and misses some changes of the catalog. It then drops the
// table's changes, or sends them under a former name. This decides whether a poll has found such a change, which only a
// new stream corrects.

import type { Position } from '../position.ts'
import type { TableShape } from './shape.ts'
import { listTables } from './state.ts'

/** Earlier versions also miss a renamed schema, and a table that is attached or detached. */
const RELIABLE_VERSION = 150_000

interface Poll {
  /** The position before the poll was applied. */
  readonly from: Position
  readonly to: Position
  /** By table id, the name in the stream's last description. */
  readonly describedNames: ReadonlyMap<number, string>
  readonly serverVersion: number
}

const listShapes = ({ registry }: Position): [name: string, shape: TableShape][] =>
  listTables(registry).flatMap(([name, { shape, isGone }]) => (isGone ? [] : [[name, shape]]))

/** Each partition's link to its captured root, and each route of a captured partition through an ancestor. */
function listAttachments(position: Position): Set<string> {
  const attachments = listShapes(position).flatMap(([, { id, partitions, publishing }]) => [
    ...partitions.map((partition) => `${partition.id} ${partition.attachedBy}`),
    ...(publishing?.routes ?? []).filter((route) => route.includes('/')).map((route) => `${id} ${route}`)
  ])
  return new Set(attachments)
}

export function isStreamOutdated({ from, to, describedNames, serverVersion }: Poll): boolean {
  const isReliable = serverVersion >= RELIABLE_VERSION
  if (!isReliable && listAttachments(from).symmetricDifference(listAttachments(to)).size > 0) return true

  // No version describes a renamed root table again for the partitions that it has already described.
  const names = new Map(listShapes(to).map(([name, { id }]) => [id, name]))
  return [...listShapes(from), ...listShapes(to)].some(([, { id, partitions }]) => {
    const hasOtherName = describedNames.has(id) && describedNames.get(id) !== names.get(id)
    return hasOtherName && (partitions.length > 0 || !isReliable)
  })
}
