// The rows of whole programs: the commands beside kcat, and the HTTP service beside a bare server.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { statSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { eventually } from '@odradek/testkit'
import { freePort, temporaryDir } from '../../test/support/brokers.ts'
import { run } from '../../test/support/toolchains.ts'
import { repeatCalls } from '../calls.ts'
import { alternate, type Round, type Row, startMeter } from '../rounds.ts'
import { countRecords, createReadyTopic, sum } from '../support.ts'
import { pickOrder } from './orders.ts'
import { createRunId, listParties, setUp, startProcess } from './setup.ts'

const PARTITIONS = 12

/** Resolves to the CPU seconds of a command with a redirection. */
async function timeCommand(command: readonly string[], redirection: string, cwd: string): Promise<number> {
  const args = ['-c', `"$@" ${redirection} && times`, 'bash', ...command]
  const { stdout } = await promisify(execFile)('bash', args, { cwd, env: { ...process.env, LC_ALL: 'C' } })
  const children = stdout.trim().split('\n').at(-1) ?? ''
  return sum([...children.matchAll(/(\d+)m([\d.]+)s/g)].map(([, minutes, rest]) => 60 * Number(minutes) + Number(rest)))
}

function createCommands(folder: string | undefined, brokers: string, topic: string) {
  if (folder === undefined) {
    const kcat = ['kcat', '-b', brokers, '-t', topic]
    return { produce: [...kcat, '-P', '-K|', '-X', 'enable.idempotence=true'], consume: [...kcat, '-C', '-e', '-q'] }
  }
  const odradek = (verb: string) => [process.execPath, join(folder, 'lib/bin/odradek.mjs'), verb, topic, '-b', brokers]
  return {
    produce: [...odradek('produce'), '-K', '|'],
    consume: [...odradek('consume'), '--from-beginning', '-e', '-o', 'value']
  }
}

export const commandsRow: Row = {
  seconds: 30,
  install: () => [`kcat ${/Version (\S+)/.exec(run('kcat', ['-V']))?.[1]}`],
  async measure(plan, stack) {
    const { brokers, kafka } = await setUp(plan, stack)
    const folder = temporaryDir('commands')
    const orders = Array.from({ length: Math.ceil(200_000 * plan.scale) }, (_, index) => pickOrder(index))
    writeFileSync(join(folder, 'input'), orders.map((order) => `${order.customer}|${JSON.stringify(order)}\n`).join(''))
    const outputBytes = sum(orders.map((order) => JSON.stringify(order).length + 1))

    const parties = new Map<string, Round>()
    for (const party of listParties(plan, ['kcat'])) {
      parties.set(party.name, async () => {
        const topic = createRunId()
        const { produce, consume } = createCommands(party.package, brokers, topic)
        await createReadyTopic({ bootstrapServers: brokers }, topic, PARTITIONS)
        const produceSeconds = await timeCommand(produce, '<input', folder)
        const consumeSeconds = await timeCommand(consume, '>output', folder)
        assert.equal(statSync(join(folder, 'output')).size, outputBytes, `the output of ${party.name}`)
        await kafka.admin().deleteTopics([topic])
        return [
          ['commands', '`odradek produce`', (1e6 * produceSeconds) / orders.length],
          ['commands', '`odradek consume`', (1e6 * consumeSeconds) / orders.length]
        ]
      })
    }
    return await alternate(plan, parties, { warmUps: 1, rounds: 5 })
  }
}

async function post(agent: Agent, port: number, index: number): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const sending = request({
    agent,
    host: '127.0.0.1',
    port,
    method: 'POST',
    path: '/api/topics/orders/records',
    headers
  })
  const valueJson = pickOrder(index)
  const [response] = await once(sending.end(JSON.stringify({ key: valueJson.customer, valueJson })), 'response')
  const body = (await json(response)) as { offset?: number }
  if (body.offset === undefined) throw new Error(`The record was not stored: ${JSON.stringify(body)}`)
}

export const httpRow: Row = {
  seconds: 30,
  install: () => [],
  async measure(plan, stack) {
    const { brokers, kafka } = await setUp(plan, stack)
    await createReadyTopic({ bootstrapServers: brokers }, 'orders', PARTITIONS)
    const parties = new Map<string, Round>()
    let sent = 0
    for (const party of listParties(plan, ['bare `node:http`'])) {
      const port = await freePort()
      const file = join(temporaryDir('http'), 'rest.properties')
      writeFileSync(file, `bootstrap.servers=${brokers}\nlisteners=http://127.0.0.1:${port}\n`)
      const bare = [join(import.meta.dirname, 'bare-http.ts'), plan.builds[0].package, brokers, `${port}`]
      const args = party.package === undefined ? bare : [join(party.package, 'lib/bin/kafka-rest-start.mjs'), file]
      const service = stack.use(startProcess(process.execPath, args))
      service.child.stdout.resume()
      await eventually(() => post(new Agent(), port, 0), 30_000)
      sent++

      parties.set(party.name, async () => {
        // A connection that was kept from the last round could time out just as it is used.
        const agent = new Agent({ keepAlive: true })
        const readSeconds = startMeter([service])
        const { count } = await repeatCalls({ callers: 50, ms: 600 }, (index) => post(agent, port, index))
        const microseconds = (1e6 * readSeconds()) / count
        agent.destroy()
        sent += count
        return [['http', 'a POST of one record, from 50 callers', microseconds]]
      })
    }
    const lines = await alternate(plan, parties, { warmUps: 8, rounds: 9 })
    assert.equal(await countRecords(kafka, 'orders', PARTITIONS), sent)
    return lines
  }
}
