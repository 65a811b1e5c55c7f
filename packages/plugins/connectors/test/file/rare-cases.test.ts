// Cases that the model-based test does not generate: old offsets, identical files, unusual names and warnings.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createZipArchive, gzipSync, ZipEntry, zstdCompressSync } from 'node:zlib'
import { createDiskError } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { Collector } from './collector.ts'

async function createLogs(files: Record<string, string>, file = '/log', settings = {}) {
  const time = { nowMs: 1_000_000 }
  const disk = createMemoryDisk({ hasInodes: true }, () => ++time.nowMs)
  const change = async (path: string, text: string | Buffer, keepsText: boolean) => {
    const opened = await disk.open(path, 'create')
    if (!keepsText) await opened.truncate(0)
    await opened.write((await opened.stat()).size, [Buffer.from(text)])
    await opened.close()
  }
  const write = (path: string, text: string | Buffer) => change(path, text, false)
  const append = (path: string, text: string) => change(path, text, true)
  for (const [path, text] of Object.entries(files)) await write(path, text)
  return { disk, time, write, append, source: new Collector(disk, { file, ...settings }, time) }
}

async function zip(...texts: string[]): Promise<Buffer> {
  const entries = texts.map((text, at) => ZipEntry.createSync(`log${at}`, Buffer.from(text), { method: 'store' }))
  return Buffer.concat(await Array.fromAsync(createZipArchive(entries)))
}

const TOLERANT = { 'errors.tolerance': 'all' }
const idle = Array.from({ length: 4 }, () => () => {})

test('an offset with only a position continues in the file that it fits', async () => {
  const rows: [files: Record<string, string>, lines: string[], warnings: number][] = [
    [{ '/log.1': 'old\n', '/log': 'one\ntwo\n' }, ['two'], 0],
    [{ '/log.2': 'old\n', '/log.1': 'one\ntwo\n', '/log': 'three\n' }, ['two', 'three'], 0],
    [{ '/log.2': 'one\ntwo\n', '/log.1': 'three\n', '/log': 'x\n' }, ['two', 'three', 'x'], 0],
    [{ '/log.2': 'one\ntwo\n', '/log.1': 'three\n', '/log': 'fourth\n' }, ['two', 'three', 'fourth'], 0],
    [{ '/log': 'inside\n' }, ['de'], 1],
    [{ '/log': 'x\n' }, ['x'], 1]
  ]
  for (const [files, lines, warnings] of rows) {
    const { source } = await createLogs(files)
    source.offsets.set('/log', { position: 4 })
    await source.runThrough()
    await source.runThrough()
    assert.deepEqual(source.lines, lines)
    assert.equal(source.warnings.length, warnings)
    assert.equal(source.offsets.get('/log')?.position, files['/log'].length)
  }
})

test('the first startup skips rotated files, unless the pattern names them', async () => {
  const files = { '/a.log.1': 'a1\n', '/a.log': 'a\n', '/a.log-b': 'b\n', '/node.1.log': 'n\n', '/.c.log': 'c\n' }
  const expected = { '/a.log': ['a'], '/*.log': ['a', 'n'], '/a.log*': ['a1', 'a', 'b'] }
  for (const [pattern, lines] of Object.entries(expected)) {
    const { source } = await createLogs(files, pattern)
    await source.runThrough()
    await source.runThrough()
    assert.deepEqual(source.lines, lines)
    assert.equal(/rotated files .* are not read/.test(source.warnings.join()), pattern !== '/a.log*')
  }
})

test('files with equal text are each read, after a rename and after a truncation', async () => {
  const { source, disk, write } = await createLogs({ '/log': 'ok\n' })
  await source.runThrough()
  await disk.rename('/log', '/log-20260101')
  await write('/log-20260102.zst', zstdCompressSync('ok\n'))
  await write('/log', 'ok\n')
  await source.runThrough()
  await write('/log-20260103', 'ok\n')
  await write('/log', 'ok\n')
  await source.runThrough()
  assert.deepEqual(source.lines, ['ok', 'ok', 'ok', 'ok'])
  assert.deepEqual(source.warnings, [])
})

test('files with a long common start are distinguished by the bytes before the position', async () => {
  const banner = 'b'.repeat(2000)
  const { source, write } = await createLogs({ '/log': `${banner}\none\n` })
  await source.runThrough()
  await write('/log.1.gz', gzipSync(`${banner}\none\ntwo\n`))
  await write('/log', `${banner}\nsix\nten\n`)
  await source.runThrough()
  assert.deepEqual(source.lines, [banner, 'one', 'two', banner, 'six', 'ten'])
})

test("Log4j's files are read from the lowest number on", async () => {
  const { source, disk, write } = await createLogs({ '/app.log': 'one\n' }, '/app.log')
  await source.runThrough()
  await disk.rename('/app.log', '/app.1.log')
  for (const name of ['app.2', 'app.3', 'app']) await write(`/${name}.log`, `${name}\n`)
  await source.runThrough()
  assert.deepEqual(source.lines, ['one', 'app.2', 'app.3', 'app'])
})

test('logs whose names look like rotated ones keep their lines whole, and can keep their own keys', async () => {
  const keys = ({ records }: Collector) => records.map(({ key, value }) => `${key} ${value}`)
  const hosts = await createLogs({ '/10.0.0.1': 'a\n', '/10.0.0.2.1': 'b\n', '/10.0.0.2': 'c\n' }, '/1*')
  await hosts.source.runThrough()
  assert.deepEqual(keys(hosts.source), ['/10.0.0.1 a', '/10.0.0.2 b', '/10.0.0.2 c'])

  const files = { '/w.log': 'a\n', '/w.1.log': 'b\nhalf' }
  const alike = await createLogs(files, '/*.log')
  await alike.source.runThrough(...idle, () => alike.append('/w.1.log', ' and end\n'))
  assert.deepEqual(alike.source.lines, ['b', 'a', 'half and end'])
  assert.match(alike.source.warnings.join(), /w\.1\.log is read as a rotated file.*rotated.infixes=false/)

  const own = await createLogs(files, '/*.log', { 'rotated.infixes': 'false' })
  await own.source.runThrough()
  assert.deepEqual(keys(own.source).sort(), ['/w.1.log b', '/w.log a'])
})

test('a file in a common folder of rotated files belongs only to a folder that has its log', async () => {
  const { source, disk, write } = await createLogs({}, '/app*/a.log', { 'rotated.folder': '/old' })
  for (const folder of ['/app1', '/app2', '/old']) await disk.mkdir(folder)
  await write('/app1/a.log', 'one\n')
  await source.runThrough(() => disk.rename('/app1/a.log', '/old/a.log.1'), ...idle)
  assert.deepEqual(source.lines, ['one'])
})

test('bytes that are not UTF-8 are reported, and the encoding latin1 keeps them', async () => {
  for (const [encoding, line, warnings] of [
    ['utf-8', 'caf\ufffd', 1],
    ['latin1', 'café', 0]
  ] as const) {
    const { source, write } = await createLogs({}, '/log', { encoding })
    await write('/log', Buffer.from('café\n', 'latin1'))
    await source.runThrough()
    assert.deepEqual(source.lines, [line])
    assert.equal(source.warnings.length, warnings)
  }
})

test('a deleted file is read while its program writes to it, and is then closed', async () => {
  const { source, disk } = await createLogs({ '/log': 'one\n' })
  const program = await disk.open('/log', 'write')
  const finish = () => program.write(4, [Buffer.from('two\nhalf')]).then(() => program.close())
  const assertClosed = () => assert.equal(disk.usedBytes, 0)
  await source.runThrough(() => disk.unlink('/log'), finish, ...idle, assertClosed)
  assert.deepEqual(source.lines, ['one', 'two', 'half'])
  assert.doesNotMatch(source.warnings.join(), /lost/)
})

test('a removed log that was read to its end leaves no warning and no offset', async () => {
  const { source, disk, write } = await createLogs({ '/a.log': 'a\n', '/b.log': 'b\n' }, '/*.log')
  const rotate = () => disk.rename('/b.log', '/b.log.1').then(() => write('/b.log', 'c\n'))
  const remove = () => disk.unlink('/b.log').then(() => disk.unlink('/b.log.1'))
  await source.runThrough(rotate, ...idle, remove, ...idle)
  assert.deepEqual([...source.offsets.keys()], ['/a.log', '/*.log'])

  await source.runThrough(() => write('/b.log', 'c\n'))
  assert.deepEqual(source.lines, ['a', 'b', 'c', 'c'])
  assert.deepEqual(source.warnings, [])
})

test('an idle log is not opened until it changes', async (t) => {
  const { source, disk, append } = await createLogs({ '/log': 'one\n' })
  const { mock } = t.mock.method(disk, 'open')
  await source.runThrough(
    () => mock.resetCalls(),
    () => assert.equal(mock.callCount(), 0),
    () => append('/log', 'two\n')
  )
  assert.deepEqual(source.lines, ['one', 'two'])
})

test('no line is sent from an archive with a wrong checksum', async () => {
  const { source, write } = await createLogs({ '/log': 'one\n' }, '/log', TOLERANT)
  await source.runThrough()
  const archive = gzipSync(`one\n1067\n${'more\n'.repeat(100_000)}`, { level: 0 })
  archive.write('9', archive.indexOf('1067'))
  await write('/log.1.gz', archive)
  await write('/log', 'new\n')
  await source.runThrough()
  assert.deepEqual(source.lines, ['one', 'new'])
  assert.match(source.warnings.join(), /log\.1\.gz cannot be read beyond 4 bytes/)
})

test('a log that is renamed to another name of the pattern continues at its position', async () => {
  const { source, disk, append } = await createLogs({ '/a.log': 'one\n' }, '/*.log')
  await source.runThrough(() => disk.rename('/a.log', '/b.log').then(() => append('/b.log', 'two\n')), ...idle)
  await disk.rename('/b.log', '/c.log')
  await append('/c.log', 'three\n')
  await source.runThrough()
  assert.deepEqual(source.lines, ['one', 'two', 'three'])
  assert.deepEqual(source.warnings, [])
})

test('a copy that lacks lines which the source has read is not read again', async () => {
  const { source, write, append } = await createLogs({ '/log': 'zero\none\n' })
  const copy = () => write('/log.1', 'zero\none\n').then(() => append('/log', 'two\n'))
  await source.runThrough(copy, () => write('/log', 'three\n'))
  assert.deepEqual(source.lines, ['zero', 'one', 'two', 'three'])
  assert.match(source.warnings.join(), /written to while it was copied to \/log\.1/)
})

test('a truncation is noticed although the new text begins with all of the old', async () => {
  const { source, write, time } = await createLogs({ '/log': 'start\n' })
  const banner = 'b'.repeat(2000)
  const texts = ['start\n', 'start\nwork\n', 'a\nb\n', `a\nb\n${banner}\n`, `a\nb\n${banner}\nwork\n`]
  const rotate = async (count: number, pauseMs = 0) => {
    await write(`/log-2026010${count}`, texts[count - 1])
    time.nowMs += pauseMs
    await write('/log', texts[count])
  }

  await source.runThrough(
    () => rotate(1),
    () => rotate(2),
    () => rotate(3)
  )
  await rotate(4, 60_000)
  await source.runThrough()
  assert.deepEqual(source.lines, texts.join('').trimEnd().split('\n'))
  assert.deepEqual(source.warnings, [])
})

test('a copy of one line that has counted as a truncation does not make later copies count as truncations', async () => {
  const { source, write, append } = await createLogs({ '/log': 'a\n' })
  await source.runThrough(
    () => write('/log-20260101', 'a\n').then(() => append('/log', 'b\n')),
    () => write('/log-20260102', 'a\nb\n').then(() => append('/log', 'c\n'))
  )
  assert.deepEqual(source.lines, ['a', 'a', 'b', 'c'])
})

test('the hole that a truncation leaves under a program that does not append is not part of a line', async () => {
  const { source, write } = await createLogs({ '/log': 'one\n' })
  await source.runThrough(() => write('/log.1', 'one\n').then(() => write('/log', '\0\0\0\0two\n')))
  assert.deepEqual(source.lines, ['one', 'two'])
})

test('what the source cannot have seen is reported once', async () => {
  const rows: [files: Record<string, string | Buffer>, lines: string[], warning: RegExp][] = [
    [{ '/log': 'new\n' }, ['new'], /truncated .* had read 4 bytes/],
    [{ '/log.1': 'mid\n', '/log': 'new\n' }, ['mid', 'new'], /may have been rotated out unread/],
    [{ '/log.3': 'one\n', '/log.1': 'mid\n', '/log': '' }, ['mid'], /after \/log\.3 is missing/],
    [{ '/log.2': 'one\n', '/log.1.lz4': 'lz4', '/log': '' }, [], /log\.1\.lz4 cannot be read .*only \.gz, \.zst/],
    [{ '/log.2': 'one\n', '/log.1.gz': gzipSync('mid\nhalf').subarray(0, -8), '/log': '' }, ['mid'], /beyond 4 bytes/],
    [{ '/log.1': 'other\n' }, [], /log\.1 has appeared without a rotation/]
  ]
  for (const [files, lines, warning] of rows) {
    const { source, write } = await createLogs({ '/log': 'one\n' }, '/log', TOLERANT)
    await source.runThrough()
    for (const [path, text] of Object.entries(files)) await write(path, text)
    await source.runThrough()
    await source.runThrough()
    assert.deepEqual(source.lines, ['one', ...lines])
    assert.equal(source.warnings.filter((text) => warning.test(text)).length, 1, `${warning} in ${source.warnings}`)
  }
})

test('a log of a pattern that was deleted during a stop is reported', async () => {
  const { source, disk } = await createLogs({ '/a.log': 'a\n', '/b.log': 'b\n' }, '/*.log')
  await source.runThrough()
  await disk.unlink('/b.log')
  await source.runThrough()
  assert.match(source.warnings.join(), /^\/b\.log: a file was deleted/)
})

test('the source waits for a missing file with one warning, and a forbidden one stops only a source without a pattern', async (t) => {
  const missing = await createLogs({})
  await missing.source.runThrough(() => missing.write('/log', 'one\n'))
  assert.deepEqual(missing.source.lines, ['one'])
  assert.equal(missing.source.warnings.length, 1)

  for (const file of ['/a.log', '/*.log']) {
    const { source, disk } = await createLogs({ '/a.log': 'a\n', '/b.log': 'b\n' }, file)
    const open = disk.open.bind(disk)
    const forbidden = createDiskError('EACCES', 'permission denied')
    t.mock.method(disk, 'open', (path: string) => (path === '/a.log' ? Promise.reject(forbidden) : open(path, 'read')))
    const outcome = await source.runThrough().then(() => source.warnings.join(), String)
    assert.match(outcome, /\/a\.log cannot be read: EACCES/)
    assert.deepEqual(source.lines, file === '/a.log' ? [] : ['b'])
  }
})

test('a damaged archive that the pattern matches stops the source, or gets one warning', async () => {
  const files = { '/log.1.gz': 'not an archive', '/log': 'one\n' }
  await assert.rejects((await createLogs(files, '/log*')).source.runThrough(...idle), /log\.1\.gz cannot be read/)
  const { source } = await createLogs(files, '/log*', TOLERANT)
  await source.runThrough()
  assert.match(source.warnings.join('\n'), /^.*log\.1\.gz cannot be read.*$/)
})

test('a file that cannot be read stops the source, and each advice lets it continue', async (t) => {
  const text = 'mid\nlast\n'
  const forms: [path: string, content: string | Buffer][] = [
    ...['lz4', 'zip', 'gz', 'zst', 'xz', 'bz2'].map((suffix): [string, string] => [
      `/log.1.${suffix}`,
      'unknown bytes'
    ]),
    ['/log.1.gz', gzipSync(text, { level: 0 }).subarray(0, -12)],
    ['/log.1.gz', Buffer.concat([gzipSync(text).subarray(0, -8), Buffer.alloc(8)])],
    ['/log.1.zst', zstdCompressSync(text).subarray(0, -3)],
    ['/log.1.zip', (await zip(text)).subarray(0, -3)],
    ['/log.1.zip', Buffer.from((await zip(text)).toString('latin1').replace('mid', 'bad'), 'latin1')],
    ['/log.1.zip', await zip('mid\n', 'last\n')],
    ['/log.1', 'forbidden\n']
  ]
  for (const [path, content] of forms) {
    for (const advice of ['replace', 'remove']) {
      const { source, disk, write } = await createLogs({ '/log': 'one\n' })
      await source.runThrough()
      await disk.rename('/log', '/log.2')
      await write(path, content)
      await write('/log', 'new\n')
      const open = disk.open.bind(disk)
      const denial = t.mock.method(disk, 'open', (name: string) =>
        name === '/log.1' ? Promise.reject(createDiskError('EACCES', 'permission denied')) : open(name, 'read')
      )
      for (let start = 0; start < 2; start++)
        await assert.rejects(source.runThrough(...idle), new RegExp(`${path} cannot be read.*errors.tolerance=all`))

      denial.mock.restore()
      await disk.unlink(path)
      if (advice === 'replace') await write('/log.1', text)
      await source.runThrough()
      if (advice === 'replace') assert.deepEqual(source.lines, ['one', 'mid', 'last', 'new'], path)
      else assert.equal(source.lines.at(-1), 'new')
    }
  }
})

test('more unread files than an offset can list stop the source', async () => {
  const files = Object.fromEntries(Array.from({ length: 2001 }, (_, n) => [`/log.${2001 - n}`, `${n}\n`]))
  await assert.rejects((await createLogs(files, '/log*')).source.runThrough(), /more than 2000 unread files/)
})

test('the source waits for an archive that is still being written', async () => {
  const archive = gzipSync('mid\nlast\n', { level: 0 })
  const { source, disk, write } = await createLogs({ '/log': 'one\n' })
  await source.runThrough()
  await disk.rename('/log', '/log.2')
  await write('/log.1.gz', archive.subarray(0, 5))
  await write('/log', 'new\n')
  await source.runThrough(
    () => write('/log.1.gz', archive.subarray(0, -12)),
    () => write('/log.1.gz', archive)
  )
  assert.deepEqual([source.lines, source.warnings], [['one', 'mid', 'last', 'new'], []])
})

test('a log that is rotated to zip archives is read once, whether the source runs or not', async () => {
  for (const texts of [['one\n'], ['one\nlate\n'], ['one\n', 'unseen\n']]) {
    for (const isRunning of [true, false]) {
      const { source, disk, write, append } = await createLogs({ '/app.log': 'one\n' }, '/app.log')
      const rotate = async () => {
        await append('/app.log', texts[0].slice('one\n'.length))
        for (const [at, text] of texts.entries()) await write(`/app.2026-01-0${at + 1}.log.zip`, await zip(text))
        await disk.unlink('/app.log')
        await write('/app.log', 'new\n')
      }
      await (isRunning ? source.runThrough(rotate, ...idle) : source.runThrough().then(rotate))
      await source.runThrough(...idle)
      assert.deepEqual([source.lines, source.warnings], [`${texts.join('')}new`.split('\n'), []])
    }
  }
})

test('an unreadable archive of a file that has been read stops nothing', async () => {
  const { source, disk, time, write } = await createLogs({ '/log': 'one\n' })
  await source.runThrough(() => disk.rename('/log', '/log.1').then(() => write('/log', 'two\n')), ...idle)
  const { nowMs } = time
  const { mtimeMs } = await disk.stat('/log.1')
  await write('/log.1.lz4', 'lz')
  time.nowMs = mtimeMs - 1
  await disk.open('/log.1.lz4', 'create').then((file) => file.write(2, [Buffer.from('4')]))
  time.nowMs = nowMs
  await disk.unlink('/log.1')
  await source.runThrough(...idle)
  assert.deepEqual([source.lines, source.warnings], [['one', 'two'], []])
})

test('byte order marks are removed, and offsets count them', async () => {
  for (const encoding of ['utf-8', 'utf-8-sig']) {
    const { source, disk, write } = await createLogs({ '/log': '\ufeffa\n' }, '/log', { encoding })
    await source.runThrough()
    assert.equal(source.offsets.get('/log')?.position, 5)

    await disk.rename('/log', '/log.3')
    await write('/log.2', '\ufeff')
    await write('/log.1', '\ufeffb')
    await write('/log', '\ufeffc\n')
    await source.runThrough(...idle)
    await source.runThrough()
    assert.deepEqual(source.lines, ['a', 'b', 'c'])
    assert.deepEqual(source.warnings, [])
  }
})

test('a UTF-16 log is refused before any line is sent, even if an earlier version has read part of it', async () => {
  const littleEndian = Buffer.from('\ufeffone\r\ntwo\r\n', 'utf16le')
  for (const bytes of [littleEndian, Buffer.from(littleEndian).swap16()]) {
    for (const position of [0, 11]) {
      const { source, disk } = await createLogs({}, '/log')
      await disk.writeFileAtomic('/log', bytes)
      source.offsets.set('/log', { position })
      await assert.rejects(source.runThrough(), /\/log starts with the byte order mark of UTF-16/)
      assert.deepEqual(source.lines, [])
    }
  }
})

test('a UTF-16 log without a line is refused, so that its byte order mark joins no line after a rotation', async () => {
  const { source, disk } = await createLogs({}, '/log')
  await disk.writeFileAtomic('/log', Buffer.from('\ufeff', 'utf16le'))
  await assert.rejects(source.runThrough(), /byte order mark of UTF-16/)
})

test('a looping link stops no other log, and its own log resumes from its offset', async () => {
  const { disk, time, append } = await createLogs({})
  for (const folder of ['/d', '/e']) await disk.mkdir(folder)
  for (const path of ['/d/a.log', '/d/b.log', '/d/a.log.1', '/e/c.log']) await append(path, `${path}\n`)
  let loops = ['/d/a.log.1']
  const failing = new Proxy(disk, {
    get:
      (target, name: 'stat') =>
      (path: string, ...rest: []) =>
        loops.some((loop) => path.startsWith(loop))
          ? Promise.reject(createDiskError('ELOOP', path))
          : target[name](path, ...rest)
  })
  const source = new Collector(failing, { file: '/*/*.log' }, time)
  await source.runThrough()
  assert.deepEqual(source.lines, ['/d/a.log', '/d/b.log', '/e/c.log'])

  loops = ['/d/a.log.1', '/d/b.log', '/e']
  for (const path of ['/d/b.log', '/e/c.log', '/d/a.log']) await append(path, `more ${path}\n`)
  await source.runThrough(() => {
    assert.deepEqual(source.lines.slice(3), ['more /d/a.log'])
    loops = ['/d/a.log.1']
  })
  assert.deepEqual(source.lines.slice(4), ['more /d/b.log', 'more /e/c.log'])
  assert.deepEqual(
    source.warnings.map((warning) => warning.split(' ')[0]),
    ['/e/', '/d/b.log', '/e/c.log']
  )
})
