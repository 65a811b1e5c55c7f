// Helpers of the benchmarks: clients, CPU and memory of a process tree, medians.
import { readdirSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { Kafka } from '@odradek/client'
import type { BrokerProcess } from '../test/support/brokers.ts'

/** A broker, or a cluster. */
type Servers = Pick<BrokerProcess, 'bootstrapServers'>

const ticksPerSecond = 100 // USER_HZ of Linux on every architecture that it runs on

export function processTree(root: number): number[] {
  const parents = new Map<number, number>()
  for (const entry of readdirSync('/proc')) {
    if (!/^\d+$/.test(entry)) continue
    try {
      const stat = readFileSync(`/proc/${entry}/stat`, 'utf8')
      parents.set(Number(entry), Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1]))
    } catch {} // the process ended while we looked
  }
  const tree = [root]
  for (let i = 0; i < tree.length; i++) for (const [pid, parent] of parents) if (parent === tree[i]) tree.push(pid)
  return tree
}

/** Empty for a child that has ended meanwhile. */
function readMember(root: number, member: number, file: string): string {
  try {
    return readFileSync(`/proc/${member}/${file}`, 'utf8')
  } catch (error) {
    if (member === root) throw error
    return ''
  }
}

/** User and system CPU seconds of the process and its children so far. */
export function cpuSeconds(pid: number): number {
  let ticks = 0
  for (const member of processTree(pid)) {
    const stat = readMember(pid, member, 'stat')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    if (stat !== '') ticks += Number(fields[11]) + Number(fields[12])
  }
  return ticks / ticksPerSecond
}

/** Resident megabytes (10^6 bytes) of the process and its children. */
export function residentMegabytes(pid: number): number {
  let kilobytes = 0
  for (const member of processTree(pid)) {
    const match = /^VmRSS:\s+(\d+) kB/m.exec(readMember(pid, member, 'status'))
    kilobytes += match === null ? 0 : Number(match[1])
  }
  return (kilobytes * 1024) / 1e6
}

/** Resolves when every partition responds, so that the creation of logs is not part of the next measurement. */
export async function createReadyTopic(
  broker: Servers,
  topic: string,
  partitions: number,
  configs: Record<string, string> = {}
): Promise<void> {
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  await kafka.admin().createTopics([{ name: topic, numPartitions: partitions, configs }])
  await countRecords(kafka, topic, partitions)
}

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
}

/** Sends ApiVersions v0 and resolves to true after a complete answer with correlation id 7. */
export async function answersApiVersions(port: number): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port })
    const finish = (response: boolean) => {
      socket.destroy()
      resolve(response)
    }
    let received: Buffer = Buffer.alloc(0)
    socket.once('connect', () => socket.write(Buffer.from('0000000a0012000000000007ffff', 'hex')))
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk])
      if (received.length >= 8 && received.length >= received.readInt32BE(0) + 4) finish(received.readInt32BE(4) === 7)
    })
    socket.once('error', () => finish(false))
    socket.once('close', () => finish(false))
  })
}

/** The sum of the topic's end offsets. */
export async function countRecords(kafka: Kafka, topic: string, partitions: number): Promise<number> {
  await using consumer = kafka.consumer()
  const ends = await consumer.endOffsets(Array.from({ length: partitions }, (_, partition) => ({ topic, partition })))
  return sum([...ends.values()])
}
