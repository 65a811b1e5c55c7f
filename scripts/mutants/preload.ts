// Preloaded (`node --import`): plants the bug that the environment variable MUTANT describes into the source as it is
// loaded. The files stay as they are.
import { registerHooks } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Mutant } from './mutant.ts'

const { file, edits } = JSON.parse(process.env.MUTANT ?? '') as Pick<Mutant, 'file' | 'edits'>
const target = pathToFileURL(join(import.meta.dirname, '..', '..', file)).href

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (url !== target) return loaded
    return {
      ...loaded,
      source: edits.reduce((text, [find, replace]) => text.replace(find, () => replace), String(loaded.source))
    }
  }
})
