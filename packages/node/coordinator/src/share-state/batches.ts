/**
 * A range of delivered offsets in the state of a share partition. Batches are sorted and do not overlap, and adjacent
 * batches with the same state are merged.
 */
export interface StateBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  /** 0 available, 2 acknowledged, 4 archived. */
  readonly deliveryState: number
  readonly deliveryCount: number
}

/** Applies the newly written batches to the existing batches, and returns the batches from `startOffset` on. */
export function combineBatches(
  soFar: readonly StateBatch[],
  written: readonly StateBatch[],
  startOffset: number
): readonly StateBatch[] {
  // No log has offsets beyond 2^53, where adding one does not change a number and `overlay` would never terminate.
  const newer = written.filter(
    ({ firstOffset, lastOffset }) => Number.isSafeInteger(firstOffset) && Number.isSafeInteger(lastOffset)
  )
  let combined = soFar
  if (isOrdered(newer)) {
    combined = overlay(soFar, newer)
  }
  // Brokers always send sorted batches; this handles other clients.
  else {
    for (const batch of newer) combined = overlay(combined, [batch])
  }
  return startOffset < 0 ? combined : splitBatches(combined, startOffset)
}

function isOrdered(batches: readonly StateBatch[]): boolean {
  return batches.every((batch, index) => index === 0 || batch.firstOffset > batches[index - 1].lastOffset)
}

/** Where two batches overlap, the higher delivery count wins, and then the higher delivery state. */
function overlay(lower: readonly StateBatch[], upper: readonly StateBatch[]): StateBatch[] {
  const combined: StateBatch[] = []
  let from = 0
  for (let low = 0, up = 0; low < lower.length || up < upper.length;) {
    const a = lower.at(low)
    const b = upper.at(up)
    const aFirst = a === undefined ? Number.POSITIVE_INFINITY : Math.max(a.firstOffset, from)
    const bFirst = b === undefined ? Number.POSITIVE_INFINITY : Math.max(b.firstOffset, from)
    const firstOffset = Math.min(aFirst, bFirst)
    const aEnd = a === undefined || aFirst > firstOffset ? aFirst - 1 : a.lastOffset
    const bEnd = b === undefined || bFirst > firstOffset ? bFirst - 1 : b.lastOffset
    const lastOffset = Math.min(aEnd, bEnd)
    const winner = aFirst > firstOffset ? b : bFirst > firstOffset ? a : newerBatch(a, b)
    if (winner !== undefined && lastOffset >= firstOffset) append(combined, { ...winner, firstOffset, lastOffset })
    from = lastOffset + 1
    if (a !== undefined && a.lastOffset < from) low++
    if (b !== undefined && b.lastOffset < from) up++
  }
  return combined
}

function newerBatch(a: StateBatch | undefined, b: StateBatch | undefined): StateBatch | undefined {
  if (a === undefined || b === undefined) return a ?? b
  const isFirstLater =
    a.deliveryCount === b.deliveryCount ? a.deliveryState > b.deliveryState : a.deliveryCount > b.deliveryCount
  return isFirstLater ? a : b
}

function append(batches: StateBatch[], batch: StateBatch): void {
  const last = batches.at(-1)
  const isSame =
    last !== undefined &&
    last.lastOffset + 1 === batch.firstOffset &&
    last.deliveryCount === batch.deliveryCount &&
    last.deliveryState === batch.deliveryState
  if (isSame) batches[batches.length - 1] = { ...last, lastOffset: batch.lastOffset }
  else batches.push(batch)
}

function splitBatches(batches: readonly StateBatch[], startOffset: number): readonly StateBatch[] {
  const kept = batches.filter(({ lastOffset }) => lastOffset >= startOffset)
  if (kept.length > 0 && kept[0].firstOffset < startOffset) kept[0] = { ...kept[0], firstOffset: startOffset }
  return kept
}
