import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

const text = readFileSync(join(import.meta.dirname, '../../../../../../docs/connect/postgres.md'), 'utf8')

/** The settings of the block in the PostgreSQL guide that has this line. */
export function guideSettings(line: string): Record<string, string> {
  const blocks = text.matchAll(/```properties\n(.*?)\n```/gs).map(([, block]) => block.split('\n'))
  const lines = blocks.find((block) => block.includes(line)) ?? assert.fail(`the guide has no ${line}`)
  return Object.fromEntries(lines.map((setting) => setting.split(/=(.*)/, 2)))
}
