// A copy by `odradek table`, which DuckDB reads. It may leave a field out.
import { join } from 'node:path'
import { runCommand } from '../support/run-command.ts'
import type { Dice } from './dice.ts'
import type { Copy, History } from './history.ts'
import type { FileReader } from './reader.ts'

interface Options {
  readonly folder: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly dice: Dice
  readonly reader: FileReader
}

export function icebergCopy(history: History, { folder, env, dice, reader }: Options): Copy {
  const command = ['table', history.topic.name, '--to', folder, '--name', 'copy', '--exit-at-end']
  if (history.isKeyed) command.push('--upsert')
  const warnings: string[] = []
  /** The advised flags are given until the command succeeds. */
  let flags: string[] = []
  let secret: readonly string[] | undefined

  /** The user knows whether one of the new columns is the secret. */
  const decide = (suspects: readonly string[]): string[] => {
    const name = suspects.map((path) => path.split('.')[0]).find((first) => secret?.includes(first))
    return name === undefined ? ['--column', `${suspects[0]}=auto`] : ['--omit', name]
  }

  return {
    async run() {
      const picked = warnings.length === 0 && dice.oneIn(2) ? history.pickSecret?.(dice) : undefined
      if (picked !== undefined) {
        secret = picked.names
        flags = ['--omit', picked.name]
      }

      const { code, stderr: errors } = await runCommand([...command, ...flags], { cwd: folder, env })
      warnings.push(errors)
      if (code !== 0) return errors

      flags = []
      return undefined
    },

    async follow(message) {
      const suspects = /may have its values: (.*?)(?: and more)?\. Leave/.exec(message)?.[1].split(', ')
      const advice = suspects ? decide(suspects) : /add (--retype \S+|--rekey)/.exec(message)?.[1].split(' ')
      flags.push(...(advice ?? []))
      return advice?.[0]
    },

    async check() {
      const rows = await reader.read({ table: join(folder, 'copy') })
      history.checkTable({ rows, warnings, followsRenames: true, secret })
    }
  }
}
