// The slow ways to consume the package: installation from a Git URL, and frameworks and bundlers.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { VERSION } from '@odradek/base'
import { copyFolder, sharedBuild } from '../support/shared-build.ts'
import { cached, hashOf, installationTools, repositoryRoot, run, toolchain } from '../support/toolchains.ts'
import { testApplications } from './applications.ts'
import { managedProject, manualCommands } from './package-managers.ts'
import { installed, project, roundTrip, runIn } from './projects.ts'

const packs = join(sharedBuild(), 'packs')
const fixtures = join(import.meta.dirname, 'fixtures/applications')

/** The applications' tools are pinned, so their installation is cached. */
function installTools(): string {
  const files = ['package.json', 'package-lock.json']
  const key = files.map((name) => readFileSync(join(fixtures, name), 'utf8')).join()
  return cached(`applications-${hashOf(key)}`, (target) => {
    for (const name of files) cpSync(join(fixtures, name), join(target, name))
    run('npm', ['install', '--prefix', target, '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'])
  })
}

test('the package can be installed from the repository', async (t) => {
  if (toolchain(t, 'The package managers from npm', installationTools) === undefined) return
  const { folder, run: runInProject } = managedProject('npm')
  // npm clones the last commit.
  await runInProject(manualCommands('npm').fromRepository.replace('/path/to/odradek', repositoryRoot))

  const program = join(folder, 'module.mjs')
  writeFileSync(program, `import { Kafka, startKafka, string, topic } from 'odradek'\n${roundTrip}`)
  assert.equal(await runIn(process.execPath, [program]), '0 three\n')
  assert.match(await runIn(join(folder, 'node_modules/.bin/odradek'), ['--version']), /^odradek /)
})

describe('applications, with the default settings of their tools', { concurrency: 2 }, () => {
  testApplications(packs, async () => {
    const folder = join(project, 'applications')
    copyFolder(installTools(), folder)
    cpSync(fixtures, folder, { recursive: true })
    const wanted = [join(packs, `odradek-${VERSION}.tgz`), `kafkajs@file:${join(packs, 'odradek-kafkajs-2.2.4.tgz')}`]
    wanted.push(join(packs, `odradek-schema-registry-${VERSION}.tgz`))
    return installed('applications', wanted, ['--prefer-offline', '--ignore-scripts'])
  })
})
