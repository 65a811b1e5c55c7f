// Follows a guide as a reader does: in a terminal, outside the checkout, and on a host where the printed ports are free.
import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@odradek/testkit'
import { type TestHost, TestNetwork } from '@odradek/testkit/hosts'
import { parseSteps, saveFiles } from './transcript.ts'
import { screen, type } from './typing.ts'

interface Options {
  /** Whether the guide asks for a running `odradek start`. */
  readonly needsBroker: boolean
  /** How long one command may take to print what the guide shows. */
  readonly waitMs: number
}

export async function followGuide(guide: string, { needsBroker, waitMs }: Options): Promise<void> {
  await using network = await TestNetwork.create()
  const host = await network.addHost('laptop')
  const steps = parseSteps(guide)
  assert.equal(steps.length, guide.match(/^\$ /gm)?.length)
  symlinkSync(join(import.meta.dirname, '../../node_modules'), join(host.folder, 'node_modules'))
  saveFiles(guide, host.folder)
  if (needsBroker) await type(host, 'odradek start').printed(/Odradek serves/)

  for (const { line, shown, isServer, isLater } of steps) {
    const server = isServer ? type(host, line) : undefined
    const check = async () => assert.match(server ? screen(server) : await run(host, line, waitMs), shown)
    await (isServer || isLater ? eventually(check, waitMs) : check())
  }
  // A reader runs a program again, when its topics and groups exist.
  for (const { line, isServer } of steps) if (/^node \w/.test(line) && !isServer) await run(host, line, waitMs)
}

async function run(host: TestHost, line: string, waitMs: number): Promise<string> {
  const command = type(host, line)
  using _deadline = setTimeout(() => command.child.kill('SIGKILL'), waitMs)
  assert.equal(await command.ended, 0, `${line}\n${command.output}`)
  return screen(command)
}
