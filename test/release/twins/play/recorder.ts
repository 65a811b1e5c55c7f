// Collects the outcome of one play.

/** The first sentence of a message, without its numbers, ids and partitions. */
export function toPattern(message: unknown): string {
  return String(message)
    .split(/\n|\. /)[0]
    .replace(/\S*[\w-]{22}\S*/g, (word) => (/\d/.test(word) ? 'ID' : word))
    .replace(/[\w.-]+-\d+\b/g, 'ID')
    .replace(/ID(,? ID)*( and \d+ more)?/g, 'ID')
    .replace(/-?\d+([.,]\d+)*/g, 'N')
    .slice(0, 90)
}

export class Recorder {
  readonly outcome: Record<string, number> = {}
  readonly warnings: string[] = []
  /** Set if the play prints its steps, logs and errors. */
  trace: ((line: string) => void) | undefined

  add(name: string, amount = 1): void {
    if (amount !== 0) this.outcome[name] = (this.outcome[name] ?? 0) + amount
  }

  /** Keeps the highest value. */
  raise(name: string, value: number): void {
    if (Math.round(value) > (this.outcome[name] ?? 0)) this.outcome[name] = Math.round(value)
  }

  /** Returns a rejection handler that counts errors by their code. */
  countError(source: string): (error: unknown) => void {
    return (error) => {
      const { code, message } = Object(error)
      this.trace?.(`${source} throws ${error}`)
      this.add(`error of ${source}: ${code ?? toPattern(message)}`)
    }
  }
}
