// Commands and the console's pages. Each runs in its own process, whose CPU time is reported beside the node's.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '@odradek/testkit/ports'
import { cpuSeconds } from '../support.ts'
import { type Cluster, retry } from './cluster.ts'
import { type Row, row, ToolTime } from './row.ts'

const TOOL_TIMEOUT_MS = 300_000
/** The heap that a node with 4 GB gives its console. */
const CONSOLE_HEAP = '--max-old-space-size=2048'
const WITHOUT_SAMPLES = `--import=${new URL('without-samples.ts', import.meta.url)}`
const IDLE = { intervalMs: 1000, cpuSecondsMax: 0.1 }
const REPORT_CPU = 'data:text/javascript,process.on("exit", () => console.error(JSON.stringify(process.cpuUsage())))'

function startTool({ ports }: Cluster, words: readonly string[], ...nodeFlags: string[]) {
  const built = process.env.ODRADEK_PACKAGE
  const bin =
    built === undefined ? join(import.meta.dirname, '../../packages/programs/odradek/bin') : join(built, 'lib/bin')
  const args = [...nodeFlags, join(bin, 'odradek.mjs'), ...words, '--brokers', `127.0.0.1:${ports.broker}`]
  return spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] })
}

const command = (line: string): Row =>
  row(`odradek ${line}`, 10, async (cluster) => {
    const child = startTool(cluster, line.split(' '), `--import=${REPORT_CPU}`)
    const timer = setTimeout(() => child.kill('SIGKILL'), TOOL_TIMEOUT_MS)
    const [output, errors, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')])
    clearTimeout(timer)
    // The exit code of doctor reports its findings.
    if (output === '' && code !== 0) throw new Error(`exit code ${code}: ${errors.slice(0, 300)}`)
    const { user, system } = JSON.parse(errors.slice(errors.lastIndexOf('{')))
    return new ToolTime((user + system) / 1000)
  })

async function startConsole(cluster: Cluster, ...nodeFlags: string[]) {
  const port = await freePort()
  const child = startTool(cluster, ['console', '--port', String(port)], CONSOLE_HEAP, ...nodeFlags)
  const [errors, exited] = [text(child.stderr), once(child, 'exit')]
  cluster.resources.defer(() => void child.kill('SIGKILL'))
  await retry(() => fetch(`http://127.0.0.1:${port}/api/openapi.json`))
  return { port, child, errors, exited }
}

/** A new console reads all partitions and committed offsets. It has finished when it and the node are idle. */
const firstSample = row('console: startup and the first sample for its charts', 10, async (cluster) => {
  const { child, exited } = await startConsole(cluster)
  const readTotal = () => cpuSeconds(child.pid as number) + cpuSeconds(cluster.node.pid)
  try {
    for (let before = 0; readTotal() - before > IDLE.cpuSecondsMax; await sleep(IDLE.intervalMs)) before = readTotal()
    return new ToolTime(1000 * cpuSeconds(child.pid as number))
  } finally {
    child.kill('SIGKILL')
    await exited
  }
})

/**
 * Each page gets a new console, so that it finds nothing in a cache and leaves no background work. That console takes
 * no samples, because an arbitrary part of the first one would be counted for the page.
 */
const page = (path: string): Row => ({
  name: `console ${path}`,
  growth: 10,
  async prepare(cluster) {
    const { port, child, errors, exited } = await startConsole(cluster, WITHOUT_SAMPLES)

    return async () => {
      try {
        const before = cpuSeconds(child.pid as number)
        const response = await fetch(`http://127.0.0.1:${port}${path}`, {
          signal: AbortSignal.timeout(TOOL_TIMEOUT_MS)
        })
        const html = await response.text()
        if (!response.ok) throw new Error(`status ${response.status}`)
        // These pages omit the groups whose offsets cannot be read, which would look fast.
        if (path.endsWith('/groups') && !html.includes('application-')) throw new Error('the page omits the groups')
        return new ToolTime(1000 * (cpuSeconds(child.pid as number) - before))
      } catch (error) {
        child.kill('SIGKILL')
        throw /heap out of memory/.test(await errors) ? new Error('the console ran out of memory') : error
      } finally {
        child.kill('SIGKILL')
        await exited
      }
    }
  }
})

const TOPIC = 'events.tenant-00000'

export const TOOL_ROWS: readonly Row[] = [
  ...['doctor', 'cluster balance --dry-run --measure 0 --without 102', 'topic list', 'group list'].map(command),
  ...[
    '/',
    '/brokers/1',
    '/nodes',
    '/checkup',
    '/topics',
    '/topics?sort=-bytes',
    '/topics?sort=-records',
    `/topics/${TOPIC}`,
    `/topics/${TOPIC}/groups`
  ].map(page),
  ...['/groups', '/groups/application-0', '/access', '/transactions', '/queues', '/reassignments'].map(page),
  firstSample
]
