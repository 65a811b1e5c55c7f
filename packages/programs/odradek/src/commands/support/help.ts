// Formats the --help screen of a command: its usage, description, options and exit codes.
import type { CommandHelp } from '@odradek/base'

const LINE_WIDTH = 120
const DEFAULT_EXIT_CODES = { 0: 'success', 1: 'the command failed, or its arguments are invalid' }

export function formatHelp({ usage, about, options, exitCodes }: CommandHelp): string {
  const optionRows = Object.entries(options).map(([name, { short, value, help }]): [string, string] => [
    `${short === undefined ? '    ' : `-${short}, `}--${name}${value === undefined ? '' : ` ${value}`}`,
    help
  ])
  const sections = [
    `usage: odradek ${usage}`,
    wrapText(about, 0),
    `Options:\n${formatColumns(optionRows)}`,
    `Exit codes:\n${formatColumns(Object.entries({ ...DEFAULT_EXIT_CODES, ...exitCodes }))}`
  ]
  return `${sections.join('\n\n')}\n`
}

function formatColumns(rows: readonly (readonly [term: string, description: string])[]): string {
  const indent = Math.max(...rows.map(([term]) => term.length)) + 4
  return rows.map(([term, description]) => `  ${term}`.padEnd(indent) + wrapText(description, indent)).join('\n')
}

/** Wraps text that starts at column `indent`, and indents each further line to that column. Words are never split. */
export function wrapText(text: string, indent: number): string {
  const lines: string[] = []
  for (const paragraph of text.split('\n')) {
    const [first, ...words] = paragraph.split(' ')
    lines.push(first)
    for (const word of words) {
      const extended = `${lines.at(-1)} ${word}`
      if (indent + extended.length > LINE_WIDTH) lines.push(word)
      else lines[lines.length - 1] = extended
    }
  }
  return lines.join(`\n${' '.repeat(indent)}`)
}
