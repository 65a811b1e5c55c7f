// Every row of the benchmark page, by part. As a program, `rows.ts ROW PLAN FILE` measures one row and writes its lines.
import { writeFileSync } from 'node:fs'
import { bytesRow, replicasRow, requestsRow } from './brokers/compare.ts'
import { idleRow } from './brokers/idle.ts'
import { syncedWritesRow } from './brokers/synced.ts'
import { consumeRow, sendRow, serdesRow, stallsRow } from './peers/client-rows.ts'
import { commandsRow, httpRow } from './peers/program-rows.ts'
import { queueRow } from './peers/queue-rows.ts'
import { sinkRow, sourceRow } from './peers/sink-row.ts'
import { streamsRow } from './peers/streams-rows.ts'
import type { Row } from './rounds.ts'

const CLIENTS = ['Platformatic', 'Confluent', 'kafkajs']

export const PARTS: Record<string, Record<string, Row>> = {
  synced: {
    'synced-writes': syncedWritesRow,
    'synced-jobs': queueRow(['add', 'add-concurrent', 'work'], { isSynced: true })
  },
  broker: { requests: requestsRow, bytes: bytesRow, replicas: replicasRow, idle: idleRow },
  client: {
    send: sendRow('single', CLIENTS),
    'send-batch': sendRow('batch', CLIENTS),
    'send-wide': sendRow('wide', ['Platformatic']),
    consume: consumeRow('plain', CLIENTS),
    'consume-recommended': consumeRow('recommended', []),
    'consume-large': consumeRow('large', ['Platformatic', 'Confluent']),
    stalls: stallsRow
  },
  serdes: {
    json: serdesRow('json'),
    avro: serdesRow('avro'),
    protobuf: serdesRow('protobuf'),
    'json-schema': serdesRow('jsonSchema')
  },
  programs: { commands: commandsRow, http: httpRow },
  queues: {
    add: queueRow(['add', 'add-concurrent']),
    'add-options': queueRow(['add-id', 'add-group', 'add-delayed']),
    work: queueRow(['work', 'plain', 'priority'])
  },
  streams: {
    window: streamsRow('window'),
    join: streamsRow('join'),
    lookup: streamsRow('lookup'),
    tables: streamsRow('tables'),
    'foreign-key': streamsRow('foreign'),
    suppress: streamsRow('suppress')
  },
  connect: { source: sourceRow, sink: sinkRow }
}

export const ROWS: Record<string, Row> = Object.assign({}, ...Object.values(PARTS))

if (import.meta.main) {
  const [id, plan, file] = process.argv.slice(2)
  {
    await using stack = new AsyncDisposableStack()
    writeFileSync(file, JSON.stringify(await ROWS[id].measure(JSON.parse(plan), stack)))
  }
  process.exit()
}
