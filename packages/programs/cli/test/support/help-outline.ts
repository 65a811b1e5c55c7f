// Reduces a command's help to what scripts depend on: its options, their arguments and their defaults. The descriptions
// are our own, so tests do not compare them, and the recordings of Apache Kafka do not contain them.

/** The table of tool/options.ts. The width of its first heading is the width of the first column. */
const TABLE = /^(Option(?: \(\* = required\))? +)Description *\n-+ +-+ *\n((?:[-* ].*\n)*)/m
/** An option or a sub-command in the layout of tool/command-line-help.ts, and its description. */
const ENTRY = /^(?: {2}(?=-)| {4})(\S+(?: \S+)*)(.*\n(?: {25}.*\n)*)/gm

/** An option of `kafka-transactions abort` that Apache Kafka does not have. */
const OWN_OPTION = '--if-hanging'

/** A default can be wrapped at any punctuation, so it is compared without whitespace. */
function entry(title: string, description: string): string {
  const [, value] = /.*\(default:(.*)\)$/.exec(description.replace(/\s/g, '')) ?? []
  return value === undefined ? `${title}\n` : `${title} (default: ${value})\n`
}

function outlineTable(rows: string, width: number): string {
  const options = rows.split(/^(?=[-*])/m).map((option) => {
    const lines = option.split('\n')
    const title = lines.map((line) => line.slice(0, width).trim()).join(' ')
    return entry(title.trim(), lines.map((line) => line.slice(width)).join(''))
  })
  return options.join('')
}

function outline(output: string, isHelp: boolean): string {
  const text = output.replace(new RegExp(`\\s+\\[${OWN_OPTION}\\]`), '')
  if (text.startsWith('usage: ') && text.includes('\noptional arguments:\n')) {
    const usage = text.slice(0, text.indexOf('\n\n') + 1)
    const entries = [...text.slice(usage.length).matchAll(ENTRY)].filter(([, title]) => title !== OWN_OPTION)
    return usage + entries.map(([, title, description]) => entry(title, description)).join('')
  }

  const table = TABLE.exec(text)
  if (table === null) return text

  // An error above the table is compared. Of an introduction, only log lines and the parser's error are.
  const above = text.slice(0, table.index)
  const kept = isHelp ? (above.match(/^(\[|Missing required ).*\n/gm) ?? []).join('') : above
  return kept + outlineTable(table[2], table[1].length) + text.slice(table.index + table[0].length)
}

/** Output without help is returned unchanged. */
export function withHelpOutline<T extends { stdout: string; stderr: string }>(args: readonly string[], outcome: T): T {
  const isHelp = args.length === 0 || args.includes('--help')
  return { ...outcome, stdout: outline(outcome.stdout, isHelp), stderr: outline(outcome.stderr, isHelp) }
}
