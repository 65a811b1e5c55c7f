// Follows docs/start/first-application.md with the installed package, on a host where the printed ports are free.
import assert from 'node:assert/strict'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { type HostProcess, missingForHosts, TestNetwork } from '@odradek/testkit/hosts'
import { parseSteps, saveFiles } from '../house/transcript.ts'
import { screen, type } from '../house/typing.ts'
import { file, installTarball } from '../package/tarball.ts'

const guide = readFileSync(join(import.meta.dirname, '../../docs/start/first-application.md'), 'utf8')
const options = { skip: missingForHosts(), timeout: 900_000 }
const CTRL_C = '\x03'
const WAIT_MS = 60_000
/** A consumer that has not left its group delays its successor for 45 s. */
const RESTART_MAX_MS = 35_000

test('the guide leads from an empty folder to a secured cluster', options, async () => {
  await installTarball()
  await using network = await TestNetwork.create()
  const host = await network.addHost('laptop')
  symlinkSync(file('node_modules'), join(host.folder, 'node_modules'))
  writeFileSync(join(host.folder, 'package.json'), '{}')
  saveFiles(guide, host.folder)

  const running: HostProcess[] = []
  const stopAll = async () => {
    for (const program of running.splice(0).reverse()) {
      program.child.stdin.write(CTRL_C)
      await program.ended
    }
  }
  let testRuns = 0

  for (const { line, shown, isServer } of parseSteps(guide)) {
    const isTest = line.startsWith('node --test')
    if (isTest) await stopAll()
    if (line.startsWith('echo coffee')) {
      const source = join(host.folder, 'shop.mjs')
      writeFileSync(source, readFileSync(source, 'utf8').replace('paid', 'settled'))
      await eventually(() => assert.match(running[1].output, /has stopped.*is starting/s), WAIT_MS)
    }

    const startMs = Date.now()
    const command = type(host, line, [dirname(process.execPath)])
    if (isServer || line.endsWith('main.mjs')) {
      running.push(command)
      const anywhere = new RegExp(shown.source.replace(/^\^|\$$/g, ''))
      await eventually(() => assert.match(screen(command), anywhere), WAIT_MS)
      continue
    }
    assert.equal(await command.ended, isTest && ++testRuns === 1 ? 1 : 0, `${line}\n${command.output}`)
    assert.match(screen(command), shown)
    if (line.includes('-n 2')) assert.ok(Date.now() - startMs < RESTART_MAX_MS)
  }

  const service = running[1]
  await stopAll()
  assert.match(screen(service), /^the shop is starting\n.*the shop has stopped\n$/)
})
