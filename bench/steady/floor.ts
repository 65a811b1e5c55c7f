// The least that Node needs for the steady load: three processes, TLS, 48 partitions with three replicas, one consumer.
//
//   node floor.ts node KEY_STORE.pem PORT,OTHER_PORT,OTHER_PORT FOLDER
//   node floor.ts live KEY_STORE.pem PORT,PORT,PORT RECORDS_PER_SECOND
//
// The messages follow Kafka's: a produce request after 5 ms of linger, a long poll by each follower whose next poll is
// the acknowledgement, the produce response, and a long poll by the consumer. Each replica checks a CRC and appends each
// record to its partition's file. There are no indexes, epochs, timeouts or limits.
//
// A node prints a line once it listens, and follows the others after a line of input. `live` has the input and output
// of test/support/go/steady.
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { openSync, readFileSync, writeSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, createServer } from 'node:tls'
import { crc32 } from 'node:zlib'

const Message = { produce: 0, follow: 1, consume: 2, response: 3 } as const
/** The positions in a record, which has the size of a batch with one record of 1 KB. */
const Layout = { crc: 0, partition: 4, dueMs: 8, size: 1075 } as const
const HEADER_BYTES = 96
const PARTITIONS = 48
const LINGER_MS = 5
const LEAD_IN_MS = 1000

type OnFrame = (type: number, records: Buffer) => void

const [mode, keyStore, portList, folderOrRate] = process.argv.slice(2)
const pem = readFileSync(keyStore)
const ports = portList.split(',').map(Number)

function send(socket: Socket, type: number, bodies: readonly Buffer[] = []): void {
  const frame = Buffer.concat([Buffer.allocUnsafe(HEADER_BYTES), ...bodies])
  frame.writeInt32BE(frame.length, 0)
  frame[4] = type
  socket.write(frame)
}

function receive(socket: Socket, onFrame: OnFrame): Socket {
  let rest: Buffer = Buffer.alloc(0)
  return socket.setNoDelay(true).on('data', (chunk: Buffer) => {
    rest = rest.length > 0 ? Buffer.concat([rest, chunk]) : chunk
    while (rest.length >= 4 && rest.length >= rest.readInt32BE(0)) {
      const size = rest.readInt32BE(0)
      onFrame(rest[4], rest.subarray(HEADER_BYTES, size))
      rest = rest.subarray(size)
    }
  })
}

function dial(port: number, onFrame: OnFrame): Socket {
  return receive(connect({ host: 'localhost', port, ca: pem }), onFrame)
}

function poll(port: number, type: number, onRecords: (records: Buffer) => void): void {
  const socket = dial(port, (_, records) => {
    onRecords(records)
    send(socket, type)
  })
  send(socket, type)
}

/** A follower or the consumer. Its positions count produce requests. */
class Reader {
  acknowledged = 0
  readonly unsent: Buffer[] = []
  socket: Socket | undefined
  #sent = 0

  onPoll(socket: Socket): void {
    this.acknowledged = this.#sent
    this.socket = socket
    this.respond()
  }

  respond(): void {
    if (this.socket === undefined || this.socket.destroyed || this.unsent.length === 0) return
    this.#sent += this.unsent.length
    send(this.socket, Message.response, this.unsent.splice(0))
    this.socket = undefined
  }
}

function append(files: readonly number[], records: Buffer): void {
  for (let at = 0; at < records.length; at += Layout.size) {
    const crc = crc32(records.subarray(at + Layout.partition, at + Layout.size))
    if (crc !== records.readUInt32BE(at + Layout.crc)) throw new Error('A record has a wrong CRC.')
    writeSync(files[records[at + Layout.partition]], records, at, Layout.size)
  }
}

async function runNode(folder: string): Promise<void> {
  const [port, ...otherPorts] = ports
  const files = Array.from({ length: PARTITIONS }, (_, index) => openSync(join(folder, `${port}-${index}`), 'w'))
  const [consumer, ...followers] = ports.map(() => new Reader())
  const unconnected = [...followers]
  const uncommitted: { producer: Socket; records: Buffer }[] = []
  let committed = 0

  const produce = (producer: Socket, records: Buffer): void => {
    append(files, records)
    uncommitted.push({ producer, records })
    for (const follower of followers) {
      follower.unsent.push(records)
      follower.respond()
    }
  }
  const commit = (): void => {
    const replicated = Math.min(followers[0].acknowledged, followers[1].acknowledged)
    for (const { producer, records } of uncommitted.splice(0, replicated - committed)) {
      send(producer, Message.response)
      consumer.unsent.push(records)
    }
    committed = replicated
    consumer.respond()
  }
  const accept = (socket: Socket): void => {
    let reader: Reader | undefined
    socket.on('error', () => {}) // the client has exited
    receive(socket, (type, records) => {
      if (type === Message.produce) return produce(socket, records)
      reader ??= type === Message.follow ? unconnected.pop() : consumer
      reader?.onPoll(socket)
      if (type === Message.follow) commit()
    })
  }

  createServer({ key: pem, cert: pem }, accept).listen(port, 'localhost', () => console.log('ready'))
  await once(process.stdin, 'data')
  for (const other of otherPorts) poll(other, Message.follow, (records) => append(files, records))
  await once(process.stdin, 'end')
}

async function runClients(rate: number): Promise<void> {
  const producers = ports.map((port) => ({ socket: dial(port, () => {}), batch: [] as Buffer[] }))
  const beganMs = performance.now()
  const latenciesMs: number[] = []
  let [sent, received] = [0, 0]

  const consume = (records: Buffer): void => {
    for (let at = 0; at < records.length; at += Layout.size) {
      const dueMs = records.readDoubleBE(at + Layout.dueMs)
      if (dueMs >= beganMs + LEAD_IN_MS) latenciesMs.push(performance.now() - dueMs)
      received++
    }
  }
  const produceDue = (): void => {
    for (; sent <= ((performance.now() - beganMs) * rate) / 1000; sent++) {
      const record = Buffer.alloc(Layout.size)
      record[Layout.partition] = randomInt(PARTITIONS)
      record.writeDoubleBE(beganMs + (sent * 1000) / rate, Layout.dueMs)
      record.writeUInt32BE(crc32(record.subarray(Layout.partition)), Layout.crc)
      const { socket, batch } = producers[record[Layout.partition] % ports.length]
      if (batch.push(record) === 1) setTimeout(() => send(socket, Message.produce, batch.splice(0)), LINGER_MS)
    }
  }

  for (const port of ports) poll(port, Message.consume, consume)
  const timer = setInterval(produceDue, 1)
  await sleep(LEAD_IN_MS)
  console.log('ready')
  await once(process.stdin.resume(), 'end')
  clearInterval(timer)
  while (received < sent) await sleep(10)

  latenciesMs.sort((a, b) => a - b)
  console.log([0.5, 0.99].map((share) => latenciesMs[Math.floor(latenciesMs.length * share)].toFixed(1)).join(' '))
}

await (mode === 'node' ? runNode(folderOrRate) : runClients(Number(folderOrRate)))
process.exit()
