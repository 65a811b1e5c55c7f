/** Quotes a user's text for a command that a message suggests, unless a POSIX shell would leave it unchanged. */
export function shellWord(text: string): string {
  return /^\w[\w.,:=-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}
