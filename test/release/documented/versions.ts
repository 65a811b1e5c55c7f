// Decides which versions of a released page must work with the current code, and which must fail.
import assert from 'node:assert/strict'
import type { Break, Edit } from './breaks.ts'

export interface Versions {
  /** With the steps of all breaks. It must work. */
  readonly upgraded: string
  /** For each break of the check, with all steps but its own. Each must fail, or the break is listed without need. */
  readonly incomplete: readonly { readonly entry: string; readonly text: string }[]
}

/** `breaks` are those of the page. */
export function createVersions(text: string, breaks: readonly Break[], check: Break['check']): Versions {
  const edit = (page: string, { from, to }: Edit) => page.replaceAll(from, () => to)
  const applySteps = (some: readonly Break[]) => some.flatMap(({ step }) => step).reduce(edit, text)
  for (const { from } of breaks.flatMap(({ step }) => step))
    assert.ok(text.includes(from), `The page does not contain the text that a step replaces: ${from}`)

  const incomplete = breaks
    .filter((listed) => listed.check === check)
    .map((omitted) => ({ entry: omitted.entry, text: applySteps(breaks.filter((other) => other !== omitted)) }))
  return { upgraded: applySteps(breaks), incomplete }
}

/** Changes only the output that a page shows, and never a command or a program. */
export function reword(text: string, { from, to }: Edit): string {
  const reworded = text.replace(/^```console\n.*?^```/gms, (block) =>
    block.replace(/^(\$ (?:.*\\\n)*.*\n)((?:(?!\$ |```).*\n)*)/gm, (_, command, output: string) => {
      return command + output.replaceAll(from, () => to)
    })
  )
  assert.notEqual(reworded, text, `No output in the page contains the reworded text: ${from}`)
  return reworded
}

/** Only the unreleased section counts, because the entries of a release cannot excuse a break of that release. */
export function hasEntry(changelog: string, entry: string): boolean {
  const unreleased = changelog.split(/^## /m).find((section) => /^.*\(unreleased\)/.test(section)) ?? ''
  return unreleased.split(/^- /m).some((item) => item.startsWith(`**${entry}**`) && item.includes('Step:'))
}
