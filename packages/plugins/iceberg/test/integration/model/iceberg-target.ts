// A table that `odradek table` writes and DuckDB reads. It may exclude a field, or be rebuilt as a message advises.
import { join } from 'node:path'
import { runCommand } from '../support/run-command.ts'
import type { Dice } from './dice.ts'
import type { History, Target } from './history.ts'
import type { FileReader } from './reader.ts'

interface Options {
  readonly folder: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly dice: Dice
  readonly reader: FileReader
}

/** The words of a command line, with or without single quotes. */
const shellWords = (line: string): string[] =>
  Array.from(line.matchAll(/'([^']*)'|\S+/g), ([all, quoted]) => quoted ?? all)

export function icebergTarget(history: History, { folder, env, dice, reader }: Options): Target {
  const command = ['table', history.topic.name, '--to', folder, '--exit-at-end']
  if (history.isKeyed) command.push('--upsert')
  if (history.isMirrored) command.push('--follow-columns')
  else command.push('--sink', 'columns.follow.source=false')
  let tableCount = 1
  let hasTable = false
  let warnings: string[] = []
  /** The advised flags are given until the command succeeds. */
  let flags: string[] = []
  let secret: readonly string[] | undefined

  const run = () => runCommand([...command, '--name', `copy${tableCount}`, ...flags], { cwd: folder, env })

  /** The user knows whether one of the new columns is the secret. */
  const decide = (suspects: readonly string[]): string[] => {
    const name = suspects.map((path) => path.split('.')[0]).find((first) => secret?.includes(first))
    return name === undefined ? ['--column', `${suspects[0]}=auto`] : ['--omit', name]
  }

  /** The user asks for other partitions, and gives the new table just the options that the response names. */
  async function moveToNewTable(): Promise<void> {
    flags = ['--partition-by', `bucket(n,${tableCount + 1})`]
    const { stderr } = await run()
    const advised = stderr.matchAll(/(?:To exclude it, |so also )add (.*)/g)
    flags.push(...new Set(Array.from(advised, ([, line]) => line)).values().flatMap(shellWords))

    tableCount++
    hasTable = false
    warnings = []
  }

  return {
    async run() {
      const isFirstRun = tableCount === 1 && warnings.length === 0
      const picked = isFirstRun && dice.oneIn(2) ? history.pickSecret?.(dice) : undefined
      if (picked !== undefined) {
        secret = picked.names
        flags = ['--omit', picked.name]
      }
      const canRebuild = history.topic.hasAllRecords && !history.isLoading
      if (hasTable && flags.length === 0 && canRebuild && dice.oneIn(4)) await moveToNewTable()

      const renames = history.takeRenames?.() ?? []
      if (hasTable && renames.length === 1 && !dice.oneIn(3)) flags.push('--rename', renames[0])

      const { code, stderr: errors } = await run()
      warnings.push(errors)
      if (code !== 0) return errors

      flags = []
      hasTable = true
      return undefined
    },

    async follow(message) {
      const suspects = /may have its values: (.*?)(?: and more)?\. Leave/.exec(message)?.[1].split(', ')
      const advice = suspects ? decide(suspects) : /add (--retype \S+|--rekey)/.exec(message)?.[1].split(' ')
      flags.push(...(advice ?? []))
      return advice?.[0]
    },

    async check() {
      const rows = await reader.read({ table: join(folder, `copy${tableCount}`), checksHistory: true })
      history.checkTable({ rows, warnings, followsRenames: true, secret })
    }
  }
}
