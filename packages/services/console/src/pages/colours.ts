// Syntax highlighting for one line of JSON or of a .proto file. The line may be truncated anywhere.
import { html, type Part } from './html.ts'

const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*"?|\/\/.*|[\w.+-]+)/
const WORD =
  /^(true|false|null|syntax|edition|package|import|option|message|enum|oneof|map|repeated|optional|required|reserved|extend)$/
const SCALAR = /^(string|bytes|bool|float|double|(u?int|sint|s?fixed)(32|64))$/

function colour(token: string, isName: boolean): string | undefined {
  if (token.startsWith('"')) return isName ? 'name' : 'string'
  if (token.startsWith('//')) return 'size'
  if (/^-?\d/.test(token)) return 'digits'
  return WORD.test(token) ? 'word' : SCALAR.test(token) ? 'name' : undefined
}

export const coloured = (line: string): Part =>
  line.split(TOKEN).map((token, at, all) => {
    const name = at % 2 === 1 && colour(token, /^\s*:/.test(all[at + 1]))
    return name ? html`<i class="${name}">${token}</i>` : token
  })
