// Runs a program as if it had replaced this process: it gets the descriptors and each signal once, and does not outlive
// this process.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { accessSync, constants as fileConstants, readFileSync, readlinkSync } from 'node:fs'
import { constants } from 'node:os'
import { basename } from 'node:path'
import { isatty } from 'node:tty'
import { Worker } from 'node:worker_threads'

const isWindows = process.platform === 'win32'
/** @type {NodeJS.Signals[]} */
const SIGNALS = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGBREAK']
/** Node marks the descriptors up to this one as close-on-exec. Higher ones reach a child by themselves. */
const LAST_CLOSED_DESCRIPTOR = 16
/** Indexes of the fields that follow the name in /proc/PID/stat. */
const STAT = { state: 0, parent: 1, group: 2, waitStatus: 49 }

/**
 * Node reports a child that a real-time signal has killed as a success. Linux shows the true status until the child is
 * reaped, so a thread starts the child, and blocks its own event loop until the main thread has read that status.
 */
const PARENT_THREAD = `
const { parentPort, workerData: { program, args, options, mayReap } } = require('node:worker_threads')
const child = require('node:child_process').spawn(program, args, options)
child.on('exit', (code, signal) => parentPort.postMessage({ code, signal }))
if (child.pid !== undefined) {
  parentPort.postMessage(child.pid)
  Atomics.wait(mayReap, 0, 0)
}`

/** Resolves to how the program ended. Rejects if it cannot be started. */
export async function runProgram([program, ...args], { env, signal: abort }) {
  // Node makes a pipe non-blocking when it first opens it as a stream, and `spawn` undoes that. Opening it later, for a
  // warning, would fail the program's writes with EAGAIN.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})

  // Listen first, because the program may send a signal at once.
  const early = new Set(abort?.aborted ? ['SIGTERM'] : [])
  /** @type {(signal: string) => unknown} */
  let forward = (signal) => early.add(signal)
  // The console of Windows signals the program itself, and `kill` would end it at once.
  for (const signal of SIGNALS) process.on(signal, () => isWindows || forward(signal))
  abort?.addEventListener('abort', () => forward('SIGTERM'))

  const mayReap = new Int32Array(new SharedArrayBuffer(4))
  const workerData = { program, args, options: { env: { ...env }, stdio: inheritedDescriptors() }, mayReap }
  const thread = new Worker(PARENT_THREAD, { eval: true, execArgv: [], env: {}, workerData })
  const [pid] = await once(thread, 'message')

  const relay = startRelay(pid)
  forward = relay.forward
  for (const signal of early) kill(pid, signal)

  let waitStatus = 0
  const reapIfEnded = () => {
    const stat = readStat(pid)
    const isVisible = stat?.[STAT.parent] === String(process.pid)
    if (isVisible && stat[STAT.state] !== 'Z') return
    if (isVisible) waitStatus = Number(stat[STAT.waitStatus])
    Atomics.store(mayReap, 0, 1)
    Atomics.notify(mayReap, 0)
  }
  process.on('SIGCHLD', reapIfEnded)
  reapIfEnded()

  const [{ code, signal }] = await once(thread, 'message')
  forward = () => {}
  await relay.stop()
  const signalNumber = constants.signals[signal] ?? waitStatus & 0x7f
  return { code: signalNumber ? 128 + signalNumber : code, isInterrupted: signal === 'SIGINT' }
}

/**
 * Exits with the program's code, or with `propagatesSigint`, dies of SIGINT if the program has. Bash stops its script
 * after Ctrl-C only in that case, but other parents then get no exit code.
 */
export function exitLike({ code, isInterrupted }, { propagatesSigint }) {
  if (propagatesSigint && isInterrupted && !isWindows) process.removeAllListeners('SIGINT').kill(process.pid, 'SIGINT')
  return process.exit(code)
}

/**
 * Node resets an ignored SIGHUP before any script runs, so only traces of `nohup` remain: the command's name, which bash
 * and zsh put in `_`; a parent that ignores SIGHUP; or the write-only input with which GNU's replaces a terminal.
 */
export function isUnderNohup() {
  if (isWindows || [0, 1, 2].some(isatty)) return false
  return (
    basename(process.env._ ?? '') === 'nohup' ||
    /^SigIgn:\s+\w*[13579bdf]$/m.test(readProc(`${process.ppid}/status`) ?? '') ||
    /^flags:\s+\d*1$/m.test(readProc('self/fdinfo/0') ?? '')
  )
}

/**
 * A signal to the whole process group, such as Ctrl-C, reaches the program directly. Forwarding it would deliver it
 * twice, and many test runners skip their cleanup at the second one.
 */
function startRelay(pid) {
  let witness = startWitness(pid)
  let previous = Promise.resolve()
  // Signals arrive in any order, so a witness may report one that this process has yet to handle.
  const sentToGroup = new Set()
  return {
    forward(signal) {
      const asked = witness
      witness = startWitness(pid)
      const witnessed = asked.dismiss()
      previous = previous.then(async () => {
        sentToGroup.add(await witnessed)
        const isInOurGroup = readStat(pid)?.[STAT.group] === readStat(process.pid)?.[STAT.group]
        if (!sentToGroup.delete(signal) || !isInOurGroup) kill(pid, signal)
      })
    },
    stop: () => witness.dismiss()
  }
}

/**
 * An idle shell in this process group. `dismiss` resolves to the signal that has reached it, if any. If this process is
 * killed, the shell kills the program.
 */
function startWitness(pid) {
  const [program, ...args] = witnessCommand()
  const shell = spawn(program, [...args, String(pid)], { env: {}, stdio: ['pipe', 'ignore', 'ignore'] })
  shell.stdin?.on('error', () => {})
  const ended = once(shell, 'exit').then(
    ([code, signal]) => (code === 3 ? 'SIGQUIT' : signal),
    () => undefined
  )
  return {
    dismiss() {
      shell.stdin?.end('\n')
      return ended
    }
  }
}

/** Node stands in where there is no shell, as in a distroless image. Windows needs no witness. */
function witnessCommand() {
  const hasShell = attempt(() => accessSync('/bin/sh', fileConstants.X_OK) ?? true)
  // The trap avoids a core dump.
  if (hasShell || isWindows) return ['/bin/sh', '-c', 'trap "exit 3" QUIT; read line || kill -KILL $0']
  // Removing the last listener restores the default action of SIGUSR1, which would otherwise open the inspector.
  const script = `process.on('SIGUSR1', () => {}).removeAllListeners('SIGUSR1')
    if (require('node:fs').readSync(0, Buffer.alloc(1)) === 0) process.kill(Number(process.argv[1]), 'SIGKILL')`
  return [process.execPath, '-e', script]
}

/** Node's own descriptors begin with its event loop's, and include no regular files. Only Linux lists them. */
function inheritedDescriptors() {
  /** @type {(number | 'ignore')[]} */
  const descriptors = [0, 1, 2]
  let isBeforeOwn = true
  for (let fd = 3; fd <= LAST_CLOSED_DESCRIPTOR; fd++) {
    const target = attempt(() => readlinkSync(`/proc/self/fd/${fd}`)) ?? ''
    if (target === '' || target.startsWith('anon_inode:')) isBeforeOwn = false
    if (!isBeforeOwn && !/^\/(?!dev\/)/.test(target)) continue
    while (descriptors.length < fd) descriptors.push('ignore')
    descriptors.push(fd)
  }
  return descriptors
}

const kill = (pid, signal) => attempt(() => process.kill(pid, signal))
const readProc = (path) => attempt(() => readFileSync(`/proc/${path}`, 'latin1'))

function readStat(pid) {
  const stat = readProc(`${pid}/stat`)
  return stat?.slice(stat.lastIndexOf(')') + 2).split(' ')
}

/** A process may be gone, and a system may have no /proc. */
function attempt(action) {
  try {
    return action()
  } catch {
    return undefined
  }
}
