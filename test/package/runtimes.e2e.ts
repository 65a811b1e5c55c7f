// The installed package on each runtime that the installation reference lists, and on Deno with its permissions.
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { VERSION } from '@odradek/base'
import { sharedBuild } from '../support/shared-build.ts'
import { installationTools, otherRuntimes, toolchain } from '../support/toolchains.ts'
import { managedProject, referenceRow } from './package-managers.ts'
import { served } from './tarball.ts'

process.env.DENO_NO_UPDATE_CHECK = '1'

/** The arguments between `deno` and the program in a row of the reference. */
const denoArguments = (title: string): string[] => referenceRow(title)[0].split(' ').slice(1, -1)

test('the installed package', async (t) => {
  const tools = toolchain(t, 'Node, Bun and Deno from npm', () => ({ ...otherRuntimes(), ...installationTools() }))
  if (tools === undefined) return
  const { folder, run } = managedProject('npm')
  await run(`npm install ${join(sharedBuild(), 'packs', `odradek-${VERSION}.tgz`)}`)
  cpSync(join(import.meta.dirname, './fixtures/runtime-checks.mjs'), join(folder, 'main.mjs'))

  const { oldestNode, bun, deno } = tools
  const runtimes = { 'the oldest Node': oldestNode, 'this Node': process.execPath, Bun: bun, Deno: deno }
  for (const [name, program] of Object.entries(runtimes)) {
    const argumentsFor = (title: string): string[] => (program === deno ? denoArguments(title) : [])
    const check = async (brokers = ''): Promise<void> => {
      const flags = argumentsFor('a program that uses the library').join(' ')
      assert.match(await run(`"${program}" ${flags} main.mjs ${brokers}`), /^passed$/m)
    }

    await t.test(`runs the client, a queue and Streams with a test broker on ${name}`, () => check())

    await t.test(`serves them, the console and the registry with odradek start on ${name}`, async () => {
      const command = [
        ...argumentsFor('the `odradek` command'),
        join(folder, 'node_modules/odradek/lib/bin/odradek.mjs')
      ]
      const args = [...command, 'start', '--data', join(folder, `data of ${name}`)]
      await served(program, args, join(folder, `cache of ${name}`), async (brokers, console, registry) => {
        await check(brokers)
        // Several connections arrive while each service's process starts.
        const urls = [`${console}/api/topics`, `${registry}/subjects`].flatMap((url) => [url, url, url])
        const responses = await Promise.all(urls.map((url) => fetch(url, { signal: AbortSignal.timeout(60_000) })))
        for (const response of responses) assert.equal(response.status, 200, await response.text())
      })
    })
  }
})
