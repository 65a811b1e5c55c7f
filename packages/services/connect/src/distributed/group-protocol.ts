// The subscriptions and assignments of a Connect group, in the format of Apache Kafka's workers. Version 0 is the eager
// protocol. Versions 1 and 2 are cooperative: members report their current work and receive only the changes. Version 2
// also signs inter-worker requests.

import { FieldReader, FieldWriter } from '@odradek/base'
import { CONNECTOR, toWork, type Unit, type Work } from './work.ts'

export interface GroupProtocol {
  readonly name: string
  readonly version: 0 | 1 | 2
}

/** The protocols that a worker offers for each value of `connect.protocol`, newest first. */
const offered = {
  sessioned: [
    { name: 'sessioned', version: 2 },
    { name: 'compatible', version: 1 },
    { name: 'default', version: 0 }
  ],
  compatible: [
    { name: 'compatible', version: 1 },
    { name: 'default', version: 0 }
  ],
  eager: [{ name: 'default', version: 0 }]
} as const satisfies Record<string, readonly GroupProtocol[]>

export function parseProtocols(setting: string): readonly GroupProtocol[] | undefined {
  const mode = setting.trim().toLowerCase()
  return Object.hasOwn(offered, mode) ? offered[mode as keyof typeof offered] : undefined
}

export function protocolNamed(name: string): GroupProtocol {
  return offered.sessioned.find((protocol) => protocol.name === name) ?? offered.eager[0]
}

/** The data that a worker sends when it joins. */
export interface WorkerState {
  /** The URL of the worker's REST API. */
  readonly url: string
  /** The offset up to which it has read the config topic. */
  readonly configOffset: number
  readonly running: Work
}

export interface Assignment {
  /** CONFIG_MISMATCH means that the leader is behind another member in the config topic, so the members must rejoin. */
  readonly error: number
  readonly leader: string
  readonly leaderUrl: string
  readonly configOffset: number
  readonly assigned: Work
  readonly revoked: Work
  /** Members must rejoin after this delay, because some work is still unassigned. 0 if no rebalance is scheduled. */
  readonly delayMs: number
}

export const CONFIG_MISMATCH = 1

function writeWork(writer: FieldWriter, work: Work): FieldWriter {
  const byConnector = Map.groupBy(work.values(), ({ connector }) => connector)
  writer.int32(byConnector.size)
  for (const [connector, units] of byConnector) {
    writer.text(connector).int32(units.length)
    for (const { task } of units) writer.int32(task)
  }
  return writer
}

/** Older workers omit the trailing fields. */
function readWork(reader: FieldReader): Map<string, Unit> {
  const readUnits = (connector: string): Unit[] => reader.list(() => ({ connector, task: reader.int32() }))
  return toWork(reader.isAtEnd ? [] : reader.list(() => readUnits(reader.text())).flat())
}

const EMPTY_ASSIGNMENT = { error: 0, leader: '', leaderUrl: '', delayMs: 0, revoked: new Map<string, Unit>() }

export function encodeWorkerState({ version }: GroupProtocol, { url, configOffset, running }: WorkerState): Buffer {
  const writer = new FieldWriter().int16(version).text(url).int64(configOffset)
  if (version === 0) return writer.end()
  const allocation =
    running.size === 0 ? null : encodeAssignment({ version }, { ...EMPTY_ASSIGNMENT, configOffset, assigned: running })
  return writer.bytes(allocation).end()
}

export function decodeWorkerState(bytes: Buffer): WorkerState {
  const reader = new FieldReader(bytes)
  reader.int16()
  const url = reader.text()
  const configOffset = reader.int64()
  const size = reader.isAtEnd ? -1 : reader.int32()
  return { url, configOffset, running: size < 0 ? new Map() : decodeAssignment(reader.take(size)).assigned }
}

export function encodeAssignment({ version }: Pick<GroupProtocol, 'version'>, assignment: Assignment): Buffer {
  const { error, leader, leaderUrl, configOffset, assigned, revoked, delayMs } = assignment
  const writer = new FieldWriter().int16(version).int16(error).text(leader).text(leaderUrl).int64(configOffset)
  writeWork(writer, assigned)
  return version === 0 ? writer.end() : writeWork(writer, revoked).int32(delayMs).end()
}

export function decodeAssignment(bytes: Buffer): Assignment {
  const reader = new FieldReader(bytes)
  reader.int16()
  return {
    error: reader.int16(),
    leader: reader.text(),
    leaderUrl: reader.text(),
    configOffset: reader.int64(),
    assigned: readWork(reader),
    revoked: readWork(reader),
    delayMs: reader.isAtEnd ? 0 : reader.int32()
  }
}

export const isConnector = ({ task }: Unit): boolean => task === CONNECTOR
