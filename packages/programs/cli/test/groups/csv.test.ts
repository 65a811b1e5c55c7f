import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatRow, parseRows } from '../../src/groups/csv.ts'

test('rows are read back as they were written', () => {
  const rows = [
    { group: 'billing', topic: 'orders', partition: 0, offset: 5 },
    { group: 'odd, "group"', topic: 'a-topic-with-a-rather-long-name', partition: 12, offset: 0 }
  ]
  const text = rows.map(formatRow).join('')
  assert.equal(text, 'billing,orders,0,5\n"odd, ""group""","a-topic-with-a-rather-long-name",12,0\n')
  assert.deepEqual(parseRows(text, undefined), rows)
})

test('rows can omit the group when there is only one, as the first row decides', () => {
  const expected = [{ group: 'billing', topic: 'orders', partition: 0, offset: 5 }]
  assert.deepEqual(parseRows('orders,0,5\r\n', 'billing'), expected)
  assert.deepEqual(parseRows('billing,orders,0,5\n', 'billing'), expected)
  assert.throws(
    () => parseRows('orders,0,5\nbilling,orders,0,5\n', 'billing'),
    /^ToolError: Line 2 of the file is not topic,partition,offset$/
  )
})

test('an incomplete line is refused with its number', () => {
  for (const text of [
    '',
    '\n',
    'orders',
    'orders,0',
    'orders,x,5',
    'orders,0,x',
    'orders,-1,5',
    '"orders,0,5',
    'orders,0,5\n"\n'
  ])
    assert.throws(() => parseRows(text, 'billing'), /^ToolError: Line \d+ of the file is not /, text)
  assert.throws(
    () => parseRows('orders,0,5', undefined),
    /^ToolError: Line 1 of the file is not group,topic,partition,offset$/
  )
})

test('files edited in spreadsheets or by hand are read as intended', () => {
  const expected = [0, 1].map((partition) => ({ group: 'billing', topic: 'orders', partition, offset: 5 }))
  for (const text of [
    'orders;0;5\r\norders;1;5\r\n',
    'orders\t0\t5\norders\t1\t5',
    ' orders , 0, 5\n\n"orders", "1" ,5,,\n  \n,,,\n',
    'orders,0,5\rorders,1,5\r'
  ])
    assert.deepEqual(parseRows(text, 'billing'), expected, text)
  assert.deepEqual(parseRows('a;b,orders,0,5', undefined)[0].group, 'a;b')
})

test('a quoted name can span lines, and wrong quotes are reported at the line where their row starts', () => {
  const rows = [{ group: 'two\nlines', topic: 'orders', partition: 0, offset: 5 }]
  assert.deepEqual(parseRows(rows.map(formatRow).join(''), undefined), rows)
  for (const wrong of ['"orders,1,5', 'ord"ers,1,5', '"ord"ers,1,5'])
    assert.throws(() => parseRows(`orders,0,5\r\n\r\n${wrong}\r\norders,2,5\r\n`, 'billing'), /Line 3 /, wrong)
})

test('the time for a long line grows only with its length', () => {
  assert.throws(() => parseRows('"'.repeat(200_001), 'billing'), /^ToolError: Line 1/)
  assert.throws(() => parseRows(','.repeat(200_000), 'billing'), /^ToolError: Line 1/)
})
