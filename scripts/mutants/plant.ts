import { stripTypeScriptTypes } from 'node:module'
import type { Mutant } from './mutant.ts'

/** Returns the source with the bug, or the reason why the edits do not apply. */
export function plant(original: string, { file, edits }: Mutant): { text: string } | { problem: string } {
  let text = original
  for (const [find, replace] of edits) {
    const count = text.split(find).length - 1
    if (count !== 1) return { problem: `found ${count} times: ${find.trim().split('\n')[0]}` }
    text = text.replace(find, () => replace)
  }
  try {
    if (!file.endsWith('.md')) stripTypeScriptTypes(text)
  } catch (error) {
    return { problem: `does not parse: ${(error as Error).message.split('\n')[0]}` }
  }
  return { text }
}
