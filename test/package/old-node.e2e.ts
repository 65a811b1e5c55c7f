// A Node that is too old gets one message, wherever it enters a checkout. applications.ts covers the built libraries.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { repositoryRoot, toolchain, unsupportedNodes } from '../support/toolchains.ts'

const { engines, scripts } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'))

test("npm start, npm test and every command report the version of package.json's engines", (t) => {
  const commands = globSync('packages/programs/*/bin/{odradek,kafka-,connect-,schema-,zookeeper-}*.mjs', {
    cwd: repositoryRoot
  })
  assert.ok(commands.length > 40)
  const npmScripts = [scripts.start, scripts.test].map((script) => script.replace(/^node /, ''))

  for (const [index, node] of (toolchain(t, 'old Nodes', unsupportedNodes) ?? []).entries()) {
    // The oldest Node is the first to fail before the check. The others run the first command of each package.
    const samples = [...Map.groupBy(commands, (command) => dirname(command)).values()].map(([first]) => first)
    const programs = [...npmScripts, ...(index === 0 ? commands : samples)]
    const version = spawnSync(node, ['--version'], { encoding: 'utf8' }).stdout.trim()
    const message = `Odradek needs Node ${engines.node.slice(2)} or later; this is ${version}. Install a newer Node from https://nodejs.org.\n`
    for (const program of programs) {
      const { status, stdout, stderr } = spawnSync(node, [program, '--help'], { cwd: repositoryRoot, encoding: 'utf8' })
      assert.deepEqual([status, stdout, stderr], [1, '', message], program)
    }
  }
})
