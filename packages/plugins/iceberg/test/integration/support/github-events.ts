import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The sample events of GitHub's webhooks, from the installed packages in `modules`. */
export function githubEvents(modules: string): unknown[] {
  const index = join(modules, '@octokit/webhooks-examples/api.github.com/index.json')
  const kinds: { examples: unknown[] }[] = JSON.parse(readFileSync(index, 'utf8'))
  return kinds.flatMap(({ examples }) => examples)
}
