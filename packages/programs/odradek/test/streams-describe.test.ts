import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { main } from '../src/main.ts'

const shop = join(import.meta.dirname, '../../../../examples/shop/topology.ts')

async function run(...args: string[]): Promise<{ code: number; out: string; error: string }> {
  const said = { out: '', error: '' }
  const io = {
    out: (text: string) => {
      said.out += text
    },
    error: (text: string) => {
      said.error += text
    }
  }
  const code = await main(args, io as unknown as Parameters<typeof main>[1])
  return { code, ...said }
}

test('odradek streams describe prints the topology that a module exports', async () => {
  const { code, out } = await run('streams', 'describe', shop)
  assert.equal(code, 0)
  assert.match(out, /^Topologies:\n {3}Sub-topology: 0\n {4}Source: .* \(topics: \[spent-repartition\]\)\n/)
})

test('odradek streams describe --picture prints a flowchart', async () => {
  const { code, out } = await run('streams', 'describe', shop, '--picture')
  assert.equal(code, 0)
  assert.match(out, /^flowchart TB\n {2}subgraph s0 \["Subtopology 0"\]\n/)
  assert.match(out, /\[\("spent"\)\] --- n\d+/)
  const [, greetings] = /(t\d+)\[\/"greetings"\/\]/.exec(out) ?? []
  assert.match(out, new RegExp(`n\\d+ --> ${greetings}\\n`))
})
