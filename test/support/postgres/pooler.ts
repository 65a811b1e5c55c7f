// PgBouncer on loopback, in transaction mode, in front of all databases of a server.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { owner, PASSWORD, type Server, soon } from './instance.ts'

export class Pooler implements AsyncDisposable {
  readonly port: number
  readonly #program: string
  readonly #server: Server
  #child: ChildProcess | undefined

  constructor(program: string, port: number, server: Server) {
    this.#program = program
    this.port = port
    this.#server = server
  }

  async start(...more: string[]): Promise<void> {
    const users = ['postgres', 'reader', 'writer'].map((user) => `"${user}" "${PASSWORD}"`)
    const lines = [
      '[databases]',
      `*=host=127.0.0.1 port=${this.#server.port}`,
      '[pgbouncer]',
      'listen_addr=127.0.0.1',
      `listen_port=${this.port}`,
      'unix_socket_dir=',
      'auth_type=scram-sha-256',
      `auth_file=${this.#server.write('pooler-users', users.join('\n'))}`,
      'pool_mode=transaction',
      ...more
    ]
    // PgBouncer refuses to run as root. It changes the user itself, who may have no access to the program.
    const user = owner === undefined ? [] : ['-u', 'nobody']
    const file = this.#server.write(`pooler-${this.port}.ini`, lines.join('\n'))
    this.#child = spawn(this.#program, [...user, file], { stdio: ['ignore', 'ignore', 'pipe'] })
    let log = ''
    this.#child.stderr?.on('data', (text) => {
      if (log.length < 10_000) log += text
    })
    await soon(() => assert.match(log, /process up/))
  }

  async stop(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
