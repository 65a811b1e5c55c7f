// The start of a broker, and what brokers take without clients. The floor is a Node process that does nothing.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { startBroker } from '../../test/support/brokers.ts'
import { answersApiVersions, processTree, residentMegabytes } from '../support.ts'
import type { Line } from './report.ts'
import { sample, sum } from './sample.ts'
import { startCores } from './target.ts'

/** An idle broker collects the garbage of its start after 2 s. */
const SETTLE_MS = 3000
const BROKERS = 16

interface Started {
  readonly pid: number
  readonly ms: number
}

async function startEmptyNode(running: AsyncDisposableStack): Promise<Started> {
  const beganMs = performance.now()
  const child = running.use(spawn(process.execPath, ['-e', 'fs.writeSync(1, "x"); process.stdin.resume()']))
  await once(child.stdout, 'data')
  return { pid: child.pid as number, ms: performance.now() - beganMs }
}

async function startTimed(running: AsyncDisposableStack, builtPackage: string, dataDir: string): Promise<Started> {
  let beganMs = 0
  const onSpawn = (): void => {
    beganMs = performance.now()
  }
  const { pid, port } = running.use(await startBroker({ kind: 'odradek', builtPackage, dataDir, pollMs: 3, onSpawn }))
  while (!(await answersApiVersions(port)))
    if (performance.now() - beganMs > 60_000) throw new Error('no response for 60 s')
  return { pid, ms: performance.now() - beganMs }
}

export async function startLines(rounds: number, builtPackage: string, oldPackage?: string): Promise<Line[]> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-start-'))
  const parties = [undefined, builtPackage, ...(oldPackage === undefined ? [] : [oldPackage])].map((built, index) => ({
    built,
    dataDir: join(folder.path, String(index)),
    pid: 0,
    ms: [] as number[],
    megabytes: [] as number[]
  }))
  for (let round = 0; round <= rounds; round++) {
    await using running = new AsyncDisposableStack()
    for (const party of round % 2 === 0 ? parties : parties.toReversed()) {
      const { built, dataDir } = party
      const { pid, ms } = await (built === undefined ? startEmptyNode(running) : startTimed(running, built, dataDir))
      party.pid = pid
      party.ms.push(ms)
      await setTimeout(100)
    }
    await setTimeout(SETTLE_MS)
    for (const { pid, megabytes } of parties) megabytes.push(residentMegabytes(pid))
  }
  const line = (name: string, figure: 'ms' | 'megabytes'): Line => {
    // The first round formats the folder and saves the compiled code.
    const [floor, own, other] = parties.map((party) => party[figure].slice(1))
    return { name, own, other, floor, target: other && ['≤', 1] }
  }
  return [line('start until the first response, ms', 'ms'), line('one idle broker: resident MB', 'megabytes')]
}

/** Pages that processes share, such as Node's program, are divided among them. */
function proportionalMegabytes(pid: number): number {
  return (Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) * 1024) / 1e6
}

async function watch(processes: readonly { pid: number }[], seconds: number) {
  const { cpuSeconds } = await sample(processes, () => setTimeout(1000 * seconds, { amount: 0, seconds }))
  const megabytes = sum(processes.flatMap(({ pid }) => processTree(pid)).map(proportionalMegabytes))
  return {
    cores: [cpuSeconds / seconds],
    megabytes: [megabytes],
    resident: [sum(processes.map(({ pid }) => residentMegabytes(pid)))]
  }
}

async function watchEmptyNodes() {
  await using running = new AsyncDisposableStack()
  const nodes = await Promise.all(Array.from({ length: BROKERS }, () => startEmptyNode(running)))
  await setTimeout(500)
  return await watch(nodes, 1)
}

export async function idleLines(rounds: number, builtPackage: string): Promise<Line[]> {
  const floor = await watchEmptyNodes()
  await using target = await startCores({ kind: 'odradek', builtPackage }, BROKERS)
  await setTimeout(2 * SETTLE_MS)
  // One long window, because a median of short ones would leave periodic work out.
  const own = await watch(target.nodes, 2 * rounds)
  const name = `${BROKERS} idle brokers`
  return [
    { name: `${name}: cores`, own: own.cores, floor: floor.cores, target: ['≤', 0.1] },
    {
      name: `${name}: MB, shared pages divided (PSS)`,
      own: own.megabytes,
      floor: floor.megabytes,
      target: ['≤', 1200]
    },
    { name: `${name}: MB, shared pages in each (RSS)`, own: own.resident, floor: floor.resident }
  ]
}
