import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseExactly } from '@odradek/base'
import { parseJson } from '../src/json/parse.ts'
import { isMembers, printJson } from '../src/json/values.ts'

async function embed(json: string, pause = () => undefined): Promise<string> {
  const body = await parseJson(`{"v":${json}}`, ['v'], pause)
  assert.ok(isMembers(body))
  return printJson(body.get('v'))
}

const SAMPLES = [
  '[1,20,-3.0,4e1,5]',
  '{"b":1.0, "10":[],"2":{},"b":-0,"01":1E+400}',
  '{"a":0,"4294967295":1,"4294967294":2}',
  '[true,\tfalse,null,{"__proto__":[[9]]}]',
  '[9007199254740993]',
  '["\\"",1.0,"\\\\",2.0,"\\""]',
  '[999999999999999,0.1,1e+21,-5,-10]',
  '{"b":"]\\"1.0","2":[],"b":1}',
  '["\\u0041\\/\\ud800\\"\\\\","é😀"]'
]

test('accepts what JSON.parse accepts and prints the same JSON, after any change of one character', async () => {
  for (const sample of SAMPLES) {
    for (let at = 0; at <= sample.length; at++) {
      for (const character of ['', ...' \t\r\n\f",:[]{}\\0-.e']) {
        const json = sample.slice(0, at) + character + sample.slice(at + 1)
        const expected = await (async () => JSON.stringify(parseExactly(json)))().catch(() => 400)
        assert.equal(await embed(json).catch((error) => error.status), expected, json)
        // A number that JavaScript prints differently keeps the whole value from the shortcut for short values.
        if (expected !== 400) assert.equal(await embed(`[1.0,${json}]`), `[1.0,${expected}]`, json)
      }
    }
  }
})

test('offers to pause throughout long and deep values', async () => {
  const members = Array.from({ length: 5000 }, (_, at) => `"k${at}":"${'x'.repeat(at % 300)}"`)
  for (const json of [`[${Array(200_000).fill(1)}]`, `{${members}}`, '['.repeat(5000) + ']'.repeat(5000)]) {
    let pauses = 0
    assert.equal(await embed(json, () => void pauses++), json)
    assert.ok(pauses >= 10)
  }
})

test('offers to pause between short values', async () => {
  let pauses = 0
  const record = `{"v":[${Array(2000).fill('true')}]}`
  await parseJson(`[${Array(40).fill(record)}]`, ['v'], () => void pauses++)
  assert.ok(pauses >= 10)
})

test('reports the nesting limit', () =>
  assert.rejects(embed('['.repeat(10_000)), { status: 400, message: /nested more than 10000 levels/ }))
