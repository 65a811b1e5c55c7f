// Selects the names that a release promises: those in `--help`, and those that its pages for users show as code.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The names by their owner, as in ../names.ts. */
type Names = Readonly<Record<string, readonly string[]>>

const USER_PAGES = ['{README,CHANGELOG,COMPATIBILITY,SECURITY}.md', 'docs/**/*.md', '{examples,packages/*}/*/README.md']
/** These owners list what a shell or `--help` shows. */
const COMMAND = /^(odradek [a-z]|commands of )/
/** An entry point, optionally with one of its exports: "Kafka of odradek/kafkajs". */
const EXPORT = /^(?:(\w+) of )?(@?odradek(?:\/\S+)?)$/

export function keepDocumented(names: Names, root: string): Names {
  const files = globSync(USER_PAGES, { cwd: root, exclude: ['docs/internals/**'] })
  const pages = files.map((page) => readFileSync(join(root, page), 'utf8'))
  const code = pages.flatMap((page) => page.match(/```.*?```|`[^`\n]+`/gs) ?? []).join('\n')
  const isShown = (name: string) => new RegExp(`(?<!\\w)${RegExp.escape(name)}(?!\\w)`).test(code)
  // The pages choose their own names for the parameters of a route.
  const isRouteShown = (route: string) => {
    const parts = route.split(' ')[1].split(/:\w+/).map(RegExp.escape)
    return new RegExp(`[\\s\`\\d]${parts.join('[^/\\s]+')}(?![\\w/])`).test(code)
  }

  const entries = Object.entries(names).map(([owner, all]) => {
    const list = [...new Set(all)]
    if (COMMAND.test(owner)) return [owner, list] as const
    if (owner === 'console routes') return [owner, list.filter(isRouteShown)] as const

    const isOwnerShown = (EXPORT.exec(owner)?.slice(1) ?? []).every((name) => name === undefined || isShown(name))
    return [owner, isOwnerShown ? list.filter(isShown) : []] as const
  })
  return Object.fromEntries(entries.filter(([, list]) => list.length > 0))
}
