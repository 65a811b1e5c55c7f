// Records, names and error messages come from other users. On a terminal, their control characters could overwrite
// earlier output, set the clipboard or type a command, so they are shown as escapes. Pipes and files get the exact bytes.

/** Tabs and line ends are harmless. A carriage return alone would let the rest of the line overwrite its start. */
const CONTROLS = /(?![\t\n]|\r\n)\p{Cc}/gu

/** The escapes are also valid in JSON strings. Bytes that are not UTF-8 become replacement characters. */
export function escapeControls(data: string | Uint8Array): string {
  const text = typeof data === 'string' ? data : Buffer.from(data).toString()
  return text.replace(CONTROLS, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
