// Reads and checks upstream-fixes.tsv, whose header explains the columns.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The next review continues after this commit of Apache Kafka. */
export const LAST_REVIEWED = { commit: '2af3d9adac', date: '2027-01-02' }

const COLUMN_COUNT = 7
const VERDICTS = ['fixed', 'has the fix', 'immune by design', 'not applicable', 'affected']
const NAMED_TEST = /^(\S+\.(?:test|sim|fuzz|e2e|long)\.ts): (.+)$/

export interface UpstreamFix {
  readonly id: string
  readonly date: string
  readonly verdict: string
  readonly method: string
  readonly evidence: string
}

export function readUpstreamFixes(): UpstreamFix[] {
  const lines = readFileSync(join(import.meta.dirname, 'upstream-fixes.tsv'), 'utf8').split(/\r?\n/)
  const [, ...rows] = lines.filter((line) => line !== '' && !line.startsWith('#'))
  return rows.map((row) => {
    const cells = row.split('\t')
    if (cells.length !== COLUMN_COUNT || cells.includes('')) throw new Error(`expected ${COLUMN_COUNT} columns: ${row}`)
    const [id, date, , , verdict, method, evidence] = cells
    return { id, date, verdict, method, evidence }
  })
}

/** `readSource` returns undefined for a missing file. */
export function findProblems(
  fixes: readonly UpstreamFix[],
  readSource: (file: string) => string | undefined
): string[] {
  return fixes.flatMap(({ id, date, verdict, method, evidence }, index) => {
    const problems: string[] = []
    if (fixes.findIndex((other) => other.id === id) < index) problems.push('duplicate id')
    if (!/^\d{4}-\d\d-\d\d$/.test(date)) problems.push('invalid date')
    if (!VERDICTS.includes(verdict)) problems.push('unknown verdict')
    if (method !== 'ran' && method !== 'read') problems.push('unknown method')

    const named = NAMED_TEST.exec(evidence)
    if (named !== null) {
      const source = readSource(named[1])
      if (source === undefined) problems.push('missing file')
      else if (!hasTitle(source, named[2])) problems.push('missing title')
    } else if (verdict === 'fixed') problems.push('no test')
    return problems.map((problem) => `${id}: ${problem}`)
  })
}

/** A title with a placeholder is listed as it is written in the source. */
function hasTitle(source: string, title: string): boolean {
  return [...'\'"`'].some((quote) => source.includes(quote + title.replaceAll(quote, `\\${quote}`) + quote))
}
