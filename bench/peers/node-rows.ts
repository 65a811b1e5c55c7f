// The rows whose peers are Node libraries. Their programs, client.ts and queue.ts, measure themselves.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { startBroker } from '../../test/support/brokers.ts'
import { createReadyTopic } from '../support.ts'
import type { Load } from './meter.ts'
import { pickOrder } from './orders.ts'
import { startRedis } from './redis.ts'
import { fillTopic, type Prepare, startProcess } from './row.ts'

const PARTITIONS = 12

async function runProgram(file: string, load: Load): Promise<number> {
  const args = ['--no-warnings', join(import.meta.dirname, file), JSON.stringify(load)]
  await using program = startProcess(process.execPath, args)
  const output = await text(program.child.stdout)
  assert.ok(Number(output) > 0, `${load.party.name} failed in the row ${load.row}: ${output}`)
  return Number(output)
}

export const prepareProducer: Prepare = async ({ row, scale, brokers }) => {
  await createReadyTopic({ bootstrapServers: brokers }, 'orders', PARTITIONS)
  return (party, id) => runProgram('client.ts', { row, party, id, brokers, records: 0, phaseSeconds: 0.8 * scale })
}

export const prepareConsumer: Prepare = async ({ row, scale, brokers, kafka }) => {
  const records = Math.round(360_000 * scale)
  const createFields = (index: number) => ({ key: pickOrder(index).customer })
  await fillTopic(kafka, { name: 'orders', numPartitions: PARTITIONS, records, compressionType: 'none', createFields })
  return (party, id) => runProgram('client.ts', { row, party, id, brokers, records })
}

export const prepareQueue: Prepare = async ({ row, scale, brokers, stack }) => {
  const redis = await startRedis(stack, 'everysec')
  const size = { records: Math.round(24_000 * scale), phaseSeconds: 0.6 * scale }
  return (party, id) => runProgram('queue.ts', { row, party, id, brokers, redis, ...size })
}

/** Counts the server too, so each build gets a broker of its own. */
export const prepareQueueWithServer: Prepare = async ({ row, scale, builtPackage, brokers, brokerPid, stack }) => {
  const redis = await startRedis(stack, 'everysec')
  const records = Math.round(36_000 * scale)
  const brokersByPackage = new Map([[builtPackage, { bootstrapServers: brokers, pid: brokerPid }]])
  return async (party, id) => {
    const load = { row, party, id, records }
    if (party.package === undefined) return runProgram('queue.ts', { ...load, brokers, redis, serverPid: redis.pid })

    const broker = brokersByPackage.get(party.package) ?? stack.use(await startBroker({ builtPackage: party.package }))
    brokersByPackage.set(party.package, broker)
    return runProgram('queue.ts', { ...load, brokers: broker.bootstrapServers, serverPid: broker.pid })
  }
}
