import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Row } from './meaning.ts'

export type FileReader = ReturnType<typeof startReader>

/** One reader.py process serves all seeds. */
export function startReader(python: string) {
  const child = spawn(python, [join(import.meta.dirname, 'reader.py')], { stdio: ['pipe', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    async read(
      request: { table: string; engine?: 'pyiceberg'; checksHistory?: boolean } | { files: readonly string[] }
    ): Promise<Row[]> {
      child.stdin.write(`${JSON.stringify(request)}\n`)
      const { done, value } = await lines.next()
      assert.ok(!done, 'the reader has ended')

      const { rows, error } = JSON.parse(value)
      assert.equal(error, undefined, `the reader cannot read the target: ${error}`)
      return rows
    },
    async [Symbol.asyncDispose](): Promise<void> {
      child.stdin.end()
      await closed
    }
  }
}
