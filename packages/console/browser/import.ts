// Sends a file of any size in pieces of whole lines, one after the other. After a failure, the form's field `lines`
// holds the lines that remain, so that submitting the form again resumes the import.
import { number } from './dom.ts'

type Range = readonly [first: number, last: number]

interface Outcome {
  readonly records: number
  readonly failure?: string
  /** Absent if the whole piece was refused. */
  readonly unsentLines?: readonly number[]
  readonly uncertainLines?: readonly number[]
}

const PIECE_BYTES = 256 * 1024

/** Parses `3, 7-9, 12-`. An empty string selects all lines. */
function parseRanges(text: string): Range[] {
  return (text.trim() || '1-').split(',').map((part): Range => {
    const [, first, dash, last] = /^\s*([1-9]\d*)\s*(-)?\s*([1-9]\d*)?\s*$/.exec(part) ?? []
    const range: Range = [Number(first), dash ? Number(last ?? Infinity) : Number(first)]
    if (range[0] <= range[1] && (dash || !last)) return range
    throw new Error(`Lines must be numbers or ranges without thousands separators, such as 7, 10-20, 8001-`)
  })
}

/** The ranges must be in ascending order. */
function formatRanges(ranges: readonly Range[]): string {
  const joined: Range[] = []
  for (const [first, last] of ranges) {
    const previous = joined.at(-1)
    if (previous === undefined || first > previous[1] + 1) joined.push([first, last])
    else joined[joined.length - 1] = [previous[0], Math.max(previous[1], last)]
  }
  return joined
    .map(([first, last]) => (first === last ? first : `${first}-${last === Infinity ? '' : last}`))
    .join(', ')
}

const toRanges = (lines: readonly number[]): Range[] => lines.map((line) => [line, line])

async function* readPieces(file: File): AsyncGenerator<string[]> {
  const [first, second] = new Uint8Array(await file.slice(0, 2).arrayBuffer())
  const encoding =
    first === 0xff && second === 0xfe ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
  const decoder = new TextDecoder(encoding, { fatal: true })
  let rest = ''
  for (let at = 0; at < file.size; at += PIECE_BYTES) {
    const isLast = at + PIECE_BYTES >= file.size
    const bytes = await file.slice(at, at + PIECE_BYTES).arrayBuffer()
    try {
      rest += decoder.decode(bytes, { stream: !isLast })
    } catch {
      throw new Error('The file is not UTF-8: save it as UTF-8')
    }
    const lines = rest.split('\n')
    rest = isLast && lines.at(-1) !== '' ? '' : (lines.pop() as string)
    yield lines
  }
}

async function sendPiece(form: HTMLFormElement, lines: readonly string[], firstLine: number): Promise<Outcome> {
  const numbers = lines.flatMap((line, index) => (line.trim() === '' ? [] : [firstLine + index]))
  if (numbers.length === 0) return { records: 0 }

  const keepsPartitions = new FormData(form).has('keepsPartitions')
  const body = JSON.stringify({ lines: lines.join('\n'), firstLine, keepsPartitions, stopsAtFailure: true })
  const options = { method: 'POST', body, headers: { 'content-type': 'application/json' } }
  try {
    const response = await fetch(form.getAttribute('action') as string, options)
    const { records, code, message, lineMessage, unsentLines, uncertainLines } = await response.json()
    if (response.ok) return { records }
    // An error without a code comes from a proxy, which may have forwarded the request.
    if (code !== undefined) {
      const sent = numbers.length - (unsentLines ?? numbers).length
      return { records: sent, failure: lineMessage ?? message, unsentLines, uncertainLines }
    }
  } catch {
    // The outcome is unknown.
  }
  return { records: 0, failure: 'The console does not respond', uncertainLines: numbers }
}

export async function importFile(form: HTMLFormElement): Promise<void> {
  const field = form.querySelector('[name=lines]') as HTMLInputElement
  const output = form.querySelector('output') as HTMLOutputElement
  const wanted = parseRanges(field.value).sort(([a], [b]) => a - b)
  const isWanted = (line: number) => wanted.some(([first, last]) => first <= line && line <= last)
  let nextLine = 1
  let records = 0
  let outcome: Outcome | undefined
  try {
    for await (const piece of readPieces(new FormData(form).get('file') as File)) {
      const lines = piece.map((line, index) => (isWanted(nextLine + index) ? line : ''))
      outcome = await sendPiece(form, lines, nextLine)
      records += outcome.records
      if (outcome.failure === undefined || outcome.unsentLines !== undefined) nextLine += lines.length
      if (outcome.failure !== undefined) throw new Error(outcome.failure)
      output.textContent = `${number(records)} records imported`
    }
  } catch (error) {
    const { unsentLines = [], uncertainLines = [] } = outcome ?? {}
    const later = wanted.flatMap(([first, last]): Range[] =>
      last < nextLine ? [] : [[Math.max(first, nextLine), last]]
    )
    field.value = formatRanges([...toRanges(unsentLines), ...later])
    output.textContent = ''

    const doubt = `Lines ${formatRanges(toRanges(uncertainLines))} may have been stored, and would then be repeated.`
    const report = [
      (error as Error).message.replace(/\.?$/, '.'),
      `This attempt imported ${number(records)} record${records === 1 ? '' : 's'}. These lines remain: ${field.value.replace(/-$/, ' to the end')}.`,
      ...(uncertainLines.length > 0 ? [doubt] : []),
      'To resume, remove the cause, choose the file again and click Import. Empty a bad line instead of deleting it.'
    ]
    throw new Error(report.join(' '))
  }
  form.reset()
  location.reload()
}
