// npm run bench -- --part table
//
// The CPU time of `odradek table` for GitHub's sample events, its start from the sources included.
import { execFile } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Kafka, startKafka } from 'odradek'
import { githubEvents } from '../test/iceberg/support/github-events.ts'
import { eventSamplesFolder, repositoryRoot } from '../test/interop/support/toolchains.ts'
import { median } from './support.ts'

const ROUNDS = 3
const PRINT_CPU = 'data:text/javascript,process.on("exit",()=>console.log("cpu",JSON.stringify(process.cpuUsage())))'

using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-bench-'))
await using broker = await startKafka()
const { bootstrapServers: brokers } = broker
await using kafka = new Kafka({ brokers })

const events = githubEvents(join(eventSamplesFolder(), 'node_modules'))
await kafka.producer().sendBatch(
  'github',
  events.map((event) => ({ value: JSON.stringify(event) }))
)

const program = join(repositoryRoot, 'packages/odradek/bin/odradek.mjs')
const seconds: number[] = []
for (let round = 0; round < ROUNDS; round++) {
  const args = ['table', 'github', '--name', `round${round}`, '--to', folder.path, '-e', '-b', brokers]
  const { stdout } = await promisify(execFile)(process.execPath, ['--import', PRINT_CPU, program, ...args])
  const { user, system } = JSON.parse(/^cpu (.*)/m.exec(stdout)?.[1] ?? '')
  seconds.push((user + system) / 1e6)
}

const rounds = seconds.map((each) => each.toFixed(1)).join(', ')
console.log(`${events.length} events of GitHub take ${median(seconds).toFixed(1)} CPU seconds (median of ${rounds})`)
