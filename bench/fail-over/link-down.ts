// How long clients wait while a network fault lasts, beside Apache Kafka. Needs Linux, root, iproute2, Java, Maven,
// Python and Go. It fails if an acknowledgement or an error contradicts the stored records.
//
//   node bench/fail-over/link-down.ts [--broker odradek,apache] [--fault host,controller,link] [--only PATTERN] [--cap SECONDS]
//   node bench/fail-over/link-down.ts soak [SECONDS]
//
// The soak test drops 1% of all packets with iptables, and fails if a broker is fenced. It creates no CPU load itself.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { Result, Scenario } from './scenario.ts'
import { prepareClients } from './workloads.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    broker: { type: 'string' },
    fault: { type: 'string' },
    only: { type: 'string', default: '' },
    cap: { type: 'string', default: '45' }
  }
})

if (positionals[0] === 'soak') await run({ broker: 'odradek', fault: 'soak', seconds: Number(positionals[1] ?? 600) })
else await compare()

function select(given: string | undefined, known: string[]): string[] {
  const names = given?.split(',') ?? known
  for (const name of names) assert.ok(known.includes(name), `${name} is not one of ${known.join(', ')}`)
  return names
}

async function run(scenario: Scenario): Promise<Result[]> {
  const command = [process.execPath, join(import.meta.dirname, 'scenario.ts'), JSON.stringify(scenario)]
  const child = spawn('unshare', ['--net', '--uts', '--mount', ...command], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc']
  })
  const results: Result[] = []
  child.on('message', (message: Result[]) => results.push(...message))
  const [code] = await once(child, 'close')
  assert.equal(code, 0, `the scenario ${scenario.fault} failed on ${scenario.broker}`)
  return results
}

function formatWait({ waitMs, errors }: Result): string {
  return (waitMs === null ? `>${values.cap}` : (waitMs / 1000).toFixed(1)) + (errors.length > 0 ? ' (errors)' : '')
}

async function compare(): Promise<void> {
  const brokers = select(values.broker, ['odradek', 'apache'])
  const faults = select(values.fault, ['host', 'controller', 'link'])
  const clients = prepareClients()
  const rows = new Map<string, string[][]>()

  for (const [column, fault] of faults.entries()) {
    for (const broker of brokers) {
      const results = await run({ broker, fault, clients, only: values.only, seconds: Number(values.cap) })
      const checked = results.reduce((sum, result) => sum + result.checked, 0)
      console.log(`${broker}, ${fault}: ${checked} records checked, load average ${loadavg()[0]}`)

      for (const result of results) {
        const { name, errors, violations } = result
        console.log(
          [`  ${name}: ${formatWait(result)}`, ...errors.slice(0, 3), ...violations.slice(0, 3)].join('\n    ')
        )
        if (violations.length > 0) process.exitCode = 1
        const cells = rows.get(name) ?? faults.map((): string[] => [])
        cells[column].push(formatWait(result))
        rows.set(name, cells)
      }
    }
  }

  console.log(`\n| longest wait in seconds, ${brokers.join(' / ')} | ${faults.join(' | ')} |`)
  console.log(`|---|${'---|'.repeat(faults.length)}`)
  for (const [name, cells] of rows) console.log(`| ${name} | ${cells.map((cell) => cell.join(' / ')).join(' | ')} |`)
}
