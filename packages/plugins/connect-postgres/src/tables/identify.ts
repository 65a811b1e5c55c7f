// Finds the numbers of the columns that the log describes only by name and type.
//
// The description dates from between the stored shape and the current catalog. Its columns are in number order, numbers
// are never reused, and a column that exists at both ends existed throughout. That usually leaves one alignment.

import type { Column } from '../pgoutput.ts'
import type { TableFacts } from './facts.ts'
import { findColumn, type TableShape } from './shape.ts'

export interface Identity {
  /** Undefined if the evidence allows several numbers. */
  readonly number: number | undefined
  /** The columns whose exclusions and masks must apply to it. */
  readonly suspects: readonly number[]
}

interface Evidence {
  /** The table before the change, if known. */
  readonly known: TableShape | undefined
  /** Undefined if the table was dropped. */
  readonly present: Pick<TableFacts, 'columns' | 'droppedBy' | 'lastColumn'> | undefined
  readonly transactionId: number
}

interface Slot {
  readonly number: number
  /** Its stored and its current definition. None for a column that was added and dropped in between. */
  readonly definitions: readonly Column[]
  readonly isOptional: boolean
  readonly isNew: boolean
  /** Whether it was dropped by the transaction of the change, or by one that started later. */
  readonly isDroppedLater: boolean
}

export function identifyColumns(columns: readonly Column[], evidence: Evidence): Identity[] {
  const slots = listSlots(columns.length, evidence)
  const byOrder = align(columns, slots, () => true)
  const byName = align(columns, slots, ({ name }, { definitions, isDroppedLater }) =>
    definitions.length === 0 ? isDroppedLater : definitions.some((definition) => definition.name === name)
  )

  return columns.map(({ name }, i) => {
    const candidates = byName?.[i] ?? byOrder?.[i] ?? slots
    const number = candidates.length === 1 ? candidates[0].number : undefined
    // A column that was dropped later may have had this name in the meantime.
    const hasStoredName = number !== undefined && findColumn(evidence.known, number)?.name === name
    const dropped = hasStoredName ? [] : (byOrder?.[i].filter(({ isDroppedLater }) => isDroppedLater) ?? [])
    return { number, suspects: [...new Set([...candidates, ...dropped])].map((slot) => slot.number) }
  })
}

function listSlots(count: number, { known, present, transactionId }: Evidence): Slot[] {
  const lastKnown = known?.lastColumn ?? 0
  const slots: Slot[] = []
  for (let number = 1; number <= (present?.lastColumn ?? lastKnown + count); number++) {
    const before = findColumn(known, number)
    const after = present?.columns.find((column) => column.number === number)
    const isNew = number > lastKnown
    const wasNeverLogged = before === undefined && (after === undefined ? !isNew : after.isGenerated)
    if (wasNeverLogged) continue

    const droppedBy = present?.droppedBy[number]
    slots.push({
      number,
      definitions: [before, after].filter((column) => column !== undefined),
      isOptional: !after?.isLogged || (before === undefined && !isNew),
      isNew,
      // Transaction ids wrap around at 32 bits.
      isDroppedLater: droppedBy !== undefined && ((droppedBy - transactionId) | 0) >= 0
    })
  }
  return slots
}

/** For each column, its slots in all possible alignments. Undefined if there is no alignment. */
function align(
  columns: readonly Column[],
  slots: readonly Slot[],
  fits: (column: Column, slot: Slot) => boolean
): Slot[][] | undefined {
  // canFinish[i][j] is 1 if the columns from i on fit the slots from j on.
  const canFinish = Array.from({ length: columns.length + 1 }, () => new Uint8Array(slots.length + 1))
  const canTake = (i: number, j: number): boolean => canFinish[i + 1]?.[j + 1] === 1 && fits(columns[i], slots[j])
  canFinish[columns.length][slots.length] = 1
  for (let i = columns.length; i >= 0; i--) {
    for (let j = slots.length - 1; j >= 0; j--) {
      const canSkip = slots[j].isOptional || (i === columns.length && slots[j].isNew)
      canFinish[i][j] = Number(canTake(i, j) || (canSkip && canFinish[i][j + 1] === 1))
    }
  }
  if (canFinish[0][0] === 0) return undefined

  let starts = new Set([0])
  return columns.map((_, i) => {
    const taken: number[] = []
    for (let j = 0; j < slots.length; j++) {
      if (!starts.has(j)) continue
      if (canTake(i, j)) taken.push(j)
      if (slots[j].isOptional) starts.add(j + 1)
    }
    starts = new Set(taken.map((j) => j + 1))
    return taken.map((j) => slots[j])
  })
}
