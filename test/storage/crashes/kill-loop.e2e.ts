// kill -9 in a loop under an idempotent acks=all load: nothing acknowledged is lost, nothing is there twice, the order
// of each partition is the order of sending. KILL_ROUNDS says how often (3 in the usual run).
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import { freePort, startBroker, temporaryDir } from '../../support/brokers.ts'
import { javaTool } from '../../support/java-tools.ts'
import { SequenceLoad } from '../../support/sequence-load.ts'
import { compiledJava, toolchain } from '../../support/toolchains.ts'

const rounds = Number(process.env.KILL_ROUNDS ?? 3)

test(`a broker killed ${rounds} times under an idempotent acks=all load loses and duplicates nothing`, {
  timeout: 120_000 + rounds * 60_000
}, async (t) => {
  const writer = toolchain(t, 'Java with Maven', () => compiledJava('SequenceWriter'))
  if (writer === undefined) return
  const dataDir = temporaryDir('kill')
  const port = await freePort()
  const start = async () => await startBroker({ dataDir, port })
  let broker = await start()
  const { bootstrapServers } = broker
  let load: SequenceLoad | undefined
  try {
    const topic = ['--create', '--topic', 'sequence', '--partitions', '3', '--config', 'segment.bytes=1048576']
    const created = await javaTool('topics', ['--bootstrap-server', bootstrapServers, ...topic])
    assert.equal(created.exitCode, 0, created.stdout + created.stderr)
    load = new SequenceLoad(writer, {
      bootstrapServers,
      topic: 'sequence',
      partitions: 3,
      describe: () => broker.output().slice(-3000)
    })
    for (let round = 0; round < rounds; round++) {
      await load.progress(20_000)
      await broker.kill()
      broker = await start()
    }
    await load.progress(5_000)
    assert.ok((await load.finish()) > rounds * 20_000)
  } finally {
    load?.kill()
    await broker[Symbol.asyncDispose]()
    rmSync(dataDir, { recursive: true, force: true })
  }
})
