// A copy by `odradek table`, which DuckDB reads.
import { join } from 'node:path'
import { runCommand } from '../support/run-command.ts'
import type { Copy, History } from './history.ts'
import type { FileReader } from './reader.ts'

interface Options {
  readonly folder: string
  readonly env: Readonly<Record<string, string | undefined>>
  readonly reader: FileReader
}

export function icebergCopy(history: History, { folder, env, reader }: Options): Copy {
  const command = ['table', history.topic.name, '--to', folder, '--name', 'copy', '--exit-at-end']
  if (history.isKeyed) command.push('--upsert')
  const warnings: string[] = []
  /** The advised flags are given until the command succeeds. */
  let flags: string[] = []

  return {
    async run() {
      const { code, stderr: errors } = await runCommand([...command, ...flags], { cwd: folder, env })
      warnings.push(errors)
      if (code !== 0) return errors

      flags = []
      return undefined
    },

    async follow(message) {
      const advice = /add (--retype \S+|--rekey)/.exec(message)?.[1].split(' ')
      flags.push(...(advice ?? []))
      return advice?.[0]
    },

    async check() {
      history.checkTable({ rows: await reader.read({ table: join(folder, 'copy') }), warnings, followsRenames: true })
    }
  }
}
