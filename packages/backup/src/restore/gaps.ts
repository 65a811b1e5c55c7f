// What a restore knows that its result would lack. All gaps are found before anything is written.
import { OdradekError } from '@odradek/base'

const SHOWN_MAX = 20

/** The first texts, indented for a message, and the number of the others. */
export function listLines(texts: readonly string[], ofOthers: string): string[] {
  const lines = texts.slice(0, SHOWN_MAX)
  if (texts.length > SHOWN_MAX) lines.push(`… and ${texts.length - SHOWN_MAX} more${ofOthers}.`)
  return lines.map((line) => `  ${line}`)
}

export class Gaps {
  readonly #texts = new Set<string>()
  #hasDamage = false
  #isOfBackup = false

  /** A sentence for each gap. */
  get texts(): string[] {
    return [...this.#texts].sort()
  }

  /** Adds a gap that another backup may not have. */
  add(text: string): void {
    this.#isOfBackup = true
    this.#texts.add(text)
  }

  /** Adds a gap that lies with the cluster or the user's rights. Its text says what closes it. */
  addWithRemedy(text: string): void {
    this.#texts.add(text)
  }

  addDamage(text: string): void {
    this.#hasDamage = true
    this.add(text)
  }

  throwIfAny(): void {
    const { texts } = this
    if (texts.length === 0) return

    const message = [
      'The restore would be incomplete, so nothing was written:',
      ...listLines(texts, ', which --partial --dry-run lists'),
      this.#isOfBackup
        ? 'Choose a whole backup with --backup NUMBER, or take what is intact with --partial.'
        : '--partial accepts that, and any other gap too.'
    ].join('\n')
    throw this.#hasDamage ? new OdradekError('BACKUP_DAMAGED', message) : new OdradekError('BACKUP_REFUSED', message)
  }
}
