// Creates HTML from templates. Inserted texts are escaped, so that the content of a topic never becomes part of the
// page.

/** Text that is already HTML. */
export class Html {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  /** `basePath` is the path below which a proxy shows the console. */
  render(basePath = ''): string {
    return this.text.replaceAll(ROOT.text, () => renderPart(basePath))
  }
}

/** Stands for the base path until the page is rendered. No inserted text can contain it, because `<` is escaped. */
export const ROOT = new Html('<base-path>')

/** An address of the console, for an attribute. */
export const rooted = (address: string): Html => html`${address.startsWith('/') && ROOT}${address}`

/** `undefined` and `false` become nothing. */
export type Part = Html | string | number | undefined | false | readonly Part[]

const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;'
}

export function html(strings: TemplateStringsArray, ...parts: readonly Part[]): Html {
  return new Html(strings.reduce((text, string, index) => text + renderPart(parts[index - 1]) + string))
}

function renderPart(part: Part): string {
  if (part instanceof Html) return part.text
  if (part === undefined || part === false) return ''
  if (typeof part === 'object') return part.map(renderPart).join('')
  return String(part).replace(/[&<>"']/g, (character) => entities[character])
}

/** The script shows it in the zone of the browser. */
export function timeAt(timestamp: number, hasMilliseconds = false): Html | string {
  if (timestamp < 0 || timestamp > 8.64e15) return String(timestamp)
  const text = new Date(timestamp).toISOString()
  return html`<time datetime="${text}" title="${text}"${hasMilliseconds && html` data-ms`}>${text}</time>`
}
