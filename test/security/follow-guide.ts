// Runs the transcript of a guide that starts its own secured broker, on free ports.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { eventually } from '@odradek/testkit'
import { parseSteps, saveFiles } from '../house/transcript.ts'
import { freePort } from '../support/brokers.ts'
import { runProcess } from '../support/java-tools.ts'
import { repositoryRoot } from '../support/toolchains.ts'

/** Resolves to all that the commands and the broker have printed. */
export async function followGuide(page: string, cwd: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const port = await freePort()
  const guide = readFileSync(join(repositoryRoot, `docs/operate/secure/${page}.md`), 'utf8')
    .replaceAll('localhost:9092', `localhost:${port}`)
    .replaceAll('localhost:9093', `localhost:${await freePort()}`)
    .replace('$ odradek start', `$& --port ${port}`)
  const env = { ...process.env, ...variables }
  env.PATH = join(repositoryRoot, 'node_modules/.bin') + delimiter + env.PATH
  saveFiles(guide, cwd)
  await using stack = new AsyncDisposableStack()
  let printed = ''
  for (const { line, shown } of parseSteps(guide)) {
    if (/odradek start|kafka-server-start/.test(line)) {
      const broker = spawn('sh', ['-c', `exec env ${line} 2>&1`], { cwd, env })
      const ended = once(broker, 'exit')
      stack.defer(async () => void (broker.kill() && (await ended)))
      broker.stdout.on('data', (text) => {
        printed += text
      })
      await eventually(() => assert.match(printed, new RegExp(shown.source.replace(/^\^|\$$/g, ''))), 60_000)
    } else {
      const { exitCode, stdout } = await runProcess('sh', ['-c', `cd '${cwd}' && ${line} 2>&1`], { env })
      assert.equal(exitCode, 0, `${line}\n${stdout}`)
      assert.match(stdout, shown)
      printed += stdout
    }
  }
  assert.match(printed, /Created topic orders/)
  return printed
}
