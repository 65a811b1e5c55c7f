// zookeeper-shell host:port[/path] [command]: reads and changes the znodes of a ZooKeeper service.
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { OdradekError } from '@odradek/base'
import { createNodeWorld } from '@odradek/world/node'
import { EventType, type WatchEvent, ZooKeeperClient } from '../client.ts'
import { runCommand, ShellError, shellCommands } from './shell-commands.ts'

const usage = 'USAGE: zookeeper-shell zookeeper_host:port[/path] [args...]\n'
const TIMEOUT_MS = 30_000
const HISTORY_SHOWN = 10
const VERSION = '3.8.4-odradek'

const eventNames: Readonly<Record<number, string>> = {
  [EventType.created]: 'NodeCreated',
  [EventType.deleted]: 'NodeDeleted',
  [EventType.dataChanged]: 'NodeDataChanged',
  [EventType.childrenChanged]: 'NodeChildrenChanged'
}

/** Commands of the shell itself, for the list of all. */
const ownCommands: Readonly<Record<string, string>> = {
  close: '',
  connect: 'host:port',
  history: '',
  printwatches: 'on|off',
  quit: '',
  redo: 'cmdno',
  version: ''
}

interface ShellIo {
  out(text: string): void
  err(text: string): void
  readonly input: AsyncIterable<Uint8Array>
  /** True if the input and output are an interactive terminal. */
  readonly isTerminal?: boolean
}

export async function run(argv: readonly string[], io: ShellIo): Promise<number> {
  const [server, ...words] = argv
  if (server === undefined || server.startsWith('-')) {
    io.err(usage)
    return 1
  }
  const shell = new Shell(io)
  io.out(`Connecting to ${server}\n`)
  if (words.length === 0)
    io.out(`Welcome to ZooKeeper!\n${io.isTerminal === true ? '' : 'JLine support is disabled\n'}`)
  if (!(await shell.connect(server))) return 1
  if (words.length > 0) await shell.run(words)
  else await interact(shell, io)
  await shell.leave()
  return shell.exitCode
}

async function interact(shell: Shell, io: ShellIo): Promise<void> {
  const isTerminal = io.isTerminal === true
  const lines = isTerminal
    ? createInterface({ input: process.stdin, output: process.stdout })
    : createInterface({ input: Readable.from(io.input) })
  const prompt = (): void => {
    if (!isTerminal) return
    lines.setPrompt(shell.prompt)
    lines.prompt()
  }
  prompt()
  for await (const line of lines) {
    if (line !== '') await shell.runLine(line)
    if (shell.hasQuit) break
    prompt()
  }
  lines.close()
}

class Shell {
  exitCode = 0
  hasQuit = false
  readonly #io: ShellIo
  readonly #history: string[] = []
  #server = ''
  #client: ZooKeeperClient | undefined
  #printsWatches = true

  constructor(io: ShellIo) {
    this.#io = io
  }

  get prompt(): string {
    return `[zk: ${this.#server}(${this.#client?.isClosed === false ? 'CONNECTED' : 'CLOSED'}) ${this.#history.length}] `
  }

  /** False, after a message, when no service responds. */
  async connect(server: string): Promise<boolean> {
    await this.leave()
    this.#server = server
    const world = createNodeWorld({ logLevel: 'OFF' })
    try {
      this.#client = await ZooKeeperClient.connect({
        world,
        servers: server,
        timeoutMs: TIMEOUT_MS,
        onEvent: (event) => this.#report(event),
        onLost: () => this.#report({ type: 0, path: 'null' }, 'Disconnected')
      })
    } catch (error) {
      if (!(error instanceof OdradekError)) throw error
      this.#io.err(`${error.message}\n`)
      return false
    }
    this.#report({ type: 0, path: 'null' })
    return true
  }

  async leave(): Promise<void> {
    await this.#client?.close()
    this.#client = undefined
  }

  #report({ type, path }: WatchEvent, state = 'SyncConnected'): void {
    if (this.#printsWatches)
      this.#io.out(`\nWATCHER::\n\nWatchedEvent state:${state} type:${eventNames[type] ?? 'None'} path:${path}\n`)
  }

  async runLine(line: string): Promise<void> {
    const words = splitWords(line)
    if (words.length === 0) return
    this.#history.push(line)
    await this.run(words)
  }

  async run(words: readonly string[]): Promise<void> {
    try {
      await this.#run(words)
      this.exitCode = this.hasQuit ? this.exitCode : 0
    } catch (error) {
      if (!(error instanceof ShellError)) throw error
      this.exitCode = error.exitCode
      this.#io.err(`${error.message}\n`)
    }
  }

  async #run(words: readonly string[]): Promise<void> {
    const [name] = words
    if (Object.hasOwn(ownCommands, name)) {
      await this.#runOwn(words)
      return
    }
    if (!Object.hasOwn(shellCommands, name)) {
      const commands = {
        ...ownCommands,
        ...Object.fromEntries(Object.entries(shellCommands).map(([known, command]) => [known, command.usage]))
      }
      const names = Object.keys(commands).sort()
      this.#io.err(
        `ZooKeeper -server host:port cmd args\n${names.map((known) => `\t${known} ${commands[known]}\n`).join('')}`
      )
      throw new ShellError(`Command not found: Command not found ${name}`, 127)
    }
    if (this.#client === undefined) this.#io.out('Not connected\n')
    else {
      const { out, err } = this.#io
      await runCommand(shellCommands[name], words, this.#client, { out, err })
    }
  }

  async #runOwn([name, argument]: readonly string[]): Promise<void> {
    const { out } = this.#io
    if (name === 'quit' || name === 'close') {
      const wasConnected = this.#client !== undefined
      await this.leave()
      if (wasConnected) this.#report({ type: 0, path: 'null' }, 'Closed')
      this.hasQuit = name === 'quit'
    } else if (name === 'connect') await this.connect(argument ?? this.#server)
    else if (name === 'version') out(`ZooKeeper CLI version: ${VERSION}\n`)
    else if (name === 'printwatches') {
      if (argument === undefined) out(`printwatches is ${this.#printsWatches ? 'on' : 'off'}\n`)
      else this.#printsWatches = argument === 'on'
    } else if (name === 'history') {
      const first = Math.max(0, this.#history.length - 1 - HISTORY_SHOWN)
      for (const [index, line] of this.#history.entries()) {
        if (index >= first) out(`${index} - ${line}\n`)
      }
    } else {
      const again = splitWords(this.#history[Number(argument)] ?? '')
      if (again.length === 0 || Number(argument) >= this.#history.length - 1)
        throw new ShellError('Command index out of range')
      if (again[0] === 'redo') throw new ShellError('No redoing redos')
      await this.#run(again)
    }
  }
}

/** Splits a line into words; quotes allow spaces. */
function splitWords(line: string): string[] {
  return Array.from(
    line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g),
    ([, double, single, plain]) => double ?? single ?? plain
  )
}
