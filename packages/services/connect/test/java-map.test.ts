import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatJavaMap, parseJavaMap } from '../src/offsets/java-map.ts'

/** The bytes that ObjectOutputStream of Java 17 writes for a HashMap of two entries. */
const fromJava =
  'aced0005737200116a6176612e7574696c2e486173684d61700507dac1c31660d103000246000a6c6f6164466163746f724900097468726573686f6c6478703f' +
  '4000000000000c77080000001000000002757200025b42acf317f8060854e00200007870000000165b2261222c7b2266696c656e616d65223a2278227d5d7571' +
  '007e00020000000e7b22706f736974696f6e223a357d7571007e0002000000085b2262222c7b7d5d7571007e0002000000077b226e223a317d78'
const entries = new Map([
  ['["a",{"filename":"x"}]', Buffer.from('{"position":5}')],
  ['["b",{}]', Buffer.from('{"n":1}')]
])

test('the offset file of a Java worker is read', () => {
  assert.deepEqual(parseJavaMap(Buffer.from(fromJava, 'hex')), entries)
})

test('an offset file is read back, and has the format of Java', () => {
  const written = formatJavaMap(entries)
  assert.deepEqual(parseJavaMap(written), entries)
  // but for the room that the map has
  const room = (bytes: Buffer) => bytes.toString('hex').replace(/(78703f400000)0000000.7708000000../, '$1')
  assert.equal(room(written), room(Buffer.from(fromJava, 'hex')))
  assert.deepEqual(parseJavaMap(formatJavaMap(new Map())), new Map())
})

test('a file that is not from Java is refused, wherever it ends', () => {
  for (const bytes of [Buffer.from('{"a":1}'), Buffer.from(fromJava, 'hex').subarray(0, 150)])
    assert.throws(() => parseJavaMap(bytes), /not a map of byte arrays/)
})
