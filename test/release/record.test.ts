// A fixture is only recorded with the code of the commit that it is named after.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { createScratchFolder } from './formats/format.ts'
import { findCheckoutMismatch } from './previous/checkout.ts'
import { ROOT } from './releases.ts'

const SOURCE = 'packages/odradek/index.ts'

function createCheckout() {
  const folder = createScratchFolder()
  const git = (...args: string[]): string =>
    execFileSync('git', ['-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', ...args], { cwd: folder.path })
      .toString()
      .trim()
  function write(file: string, text = 'changed'): void {
    mkdirSync(dirname(join(folder.path, file)), { recursive: true })
    writeFileSync(join(folder.path, file), text)
  }
  function linkPackage(target: string): void {
    rmSync(join(folder.path, 'node_modules/odradek'), { force: true })
    symlinkSync(target, join(folder.path, 'node_modules/odradek'))
  }

  write('.gitignore', 'node_modules')
  for (const file of [SOURCE, 'test/release/fixtures/releases.json', 'node_modules/.keep']) write(file, 'released')
  linkPackage('../packages/odradek')
  git('init', '--quiet')
  git('add', '.')
  git('commit', '--quiet', '--no-gpg-sign', '--message=Release')
  return { ...folder, git, write, linkPackage, commit: git('rev-parse', '--short=8', 'HEAD') }
}

const MISMATCHES: Record<string, [change: (checkout: ReturnType<typeof createCheckout>) => unknown, RegExp]> = {
  'a later commit': [({ git }) => git('commit', '--allow-empty', '--no-gpg-sign', '--message=Later'), /is at/],
  'an edited file': [({ write }) => write(SOURCE), /differs.*index\.ts/s],
  'a staged deletion': [({ git }) => git('rm', SOURCE), /differs.*index\.ts/s],
  'an untracked file': [({ write }) => write('packages/odradek/new.ts'), /differs.*new\.ts/s],
  'the packages of another checkout': [({ linkPackage }) => linkPackage(ROOT), /another one/]
}

for (const [name, [change, message]] of Object.entries(MISMATCHES)) {
  test(`a checkout with ${name} is not the release`, () => {
    using checkout = createCheckout()
    change(checkout)
    assert.match(findCheckoutMismatch(checkout.path, checkout.commit) ?? '', message)
  })
}

test('a checkout with new fixtures and formats is still the release', () => {
  using checkout = createCheckout()
  for (const file of ['fixtures/releases.json', 'fixtures/new/inbox.tar.gz', 'formats/inbox.ts'])
    checkout.write(`test/release/${file}`)
  assert.equal(findCheckoutMismatch(checkout.path, checkout.commit), undefined)
})

test('record.ts refuses a commit that is not checked out', () => {
  // With this variable the full suite does not count either, so nothing is recorded even if the check is broken.
  const options = { env: { ...process.env, SEEDS: '1' }, encoding: 'utf8' } as const
  const { status, stderr } = spawnSync(process.execPath, [join(import.meta.dirname, 'record.ts'), '0000000'], options)
  assert.equal(status, 1)
  assert.match(stderr, /Check out 0000000 first/)
})
