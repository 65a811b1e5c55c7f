import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileText, propertiesText } from '../src/index.ts'

const swapped = (bytes: Buffer): Buffer => Buffer.from(bytes).swap16()

const text = 'broker.rack=Köln\r\n'
const NAMES_ENCODINGS = { code: 'INPUT_INVALID', message: /^f is not UTF-8, or UTF-16 with a byte order mark/ }

test('a text file reads the same in UTF-8, and in UTF-16 with a byte order mark', () => {
  const marked = Buffer.from(`\ufeff${text}`, 'utf16le')
  for (const read of [fileText, propertiesText]) {
    for (const bytes of [Buffer.from(text), Buffer.from(`\ufeff${text}`), marked, swapped(marked)])
      assert.equal(read(bytes, 'f'), text)
    assert.equal(read(Buffer.of(), 'f'), '')
    assert.equal(read(Buffer.from('one\0two'), 'f'), 'one\0two')
  }
})

test('only a properties file can be ISO-8859-1', () => {
  assert.throws(() => fileText(Buffer.from(text, 'latin1'), 'f'), NAMES_ENCODINGS)
  assert.equal(propertiesText(Buffer.from(`${text}\x80`, 'latin1'), 'f'), `${text}\x80`)
})

test('other encodings, and bytes that contradict their mark, get an error that names the encodings', () => {
  const unmarked = [text, 'a=1'].map((each) => Buffer.from(each, 'utf16le'))
  const utf32 = Buffer.from('fffe000061000000', 'hex')
  const broken = ['efbbbf61f6', 'fffe610062'].map((hex) => Buffer.from(hex, 'hex'))
  for (const bytes of [...unmarked, ...unmarked.map(swapped), utf32, ...broken]) {
    for (const read of [fileText, propertiesText]) assert.throws(() => read(bytes, 'f'), NAMES_ENCODINGS)
  }
})
