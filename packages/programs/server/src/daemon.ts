// Runs a server in the background (-daemon), with its output in kafkaServer.out or zookeeper.out, like Kafka's scripts.
// Unlike those scripts, which exit immediately with code 0, this command waits until the node serves clients or prints
// why it failed.
import { closeSync, openSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { makeFolder } from '@odradek/world/node'
import { logFolder } from './server-log.ts'

/** If recovery takes longer than this, the command exits and the node continues to start in the background. */
const WAIT_MS = 15_000
const LINES_SHOWN = 10
const STARTED = 'started'

/** Reruns the current command with `args`, detached from the terminal. Returns the exit code for this process. */
export async function startDaemon(args: readonly string[], output = 'kafkaServer.out'): Promise<number> {
  const { spawn } = await import('node:child_process')
  const folder = logFolder()
  // Only the owner may read the folder, because the output may contain sensitive names.
  makeFolder(folder, 0o700)
  const path = resolve(folder, output)
  const file = openSync(path, 'w')
  const child = spawn(process.execPath, [...process.execArgv, process.argv[1], ...args], {
    detached: true,
    env: { ...process.env, npm_lifecycle_script: undefined }, // The daemon must not end with npm (see end-with-npm.mjs).
    stdio: ['ignore', file, file, 'ipc']
  })
  closeSync(file)
  const outcome = await new Promise<'started' | 'ended' | 'starting'>((done) => {
    child.once('message', () => done('started'))
    child.once('exit', () => done('ended'))
    setTimeout(done, WAIT_MS, 'starting').unref()
  })
  if (outcome === 'ended') {
    const outputLines = readFileSync(path, 'utf8').trimEnd().split('\n')
    console.error(`The node did not start. The end of ${path}:\n${outputLines.slice(-LINES_SHOWN).join('\n')}`)
    return 1
  }
  if (outcome === 'starting') console.error(`The node is still starting: its output is in ${path}`)
  child.disconnect()
  child.unref()
  return 0
}

/** Notifies the waiting -daemon command, if any, that the node has started. */
export function notifyStarted(): void {
  if (process.connected) process.send?.(STARTED)
}
