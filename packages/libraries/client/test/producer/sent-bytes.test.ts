import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import type { ConnectOptions } from '@odradek/world'
import { settled } from '../support/settled.ts'

test('CVE-2026-35554: bytes handed to a socket are never overwritten, so that no record reaches another topic', () =>
  withCluster({ topics: { a: 1, b: 1 } }, async (cluster) => {
    const { world } = cluster.machine('application')
    const given: { bytes: Buffer; copy: Buffer }[] = []
    const connect = async (options: ConnectOptions) => {
      const socket = await world.network.connect(options)
      const write = socket.write.bind(socket)
      socket.write = (buffers) => {
        for (const bytes of buffers as Buffer[]) given.push({ bytes, copy: Buffer.from(bytes) })
        return write(buffers)
      }
      return socket
    }
    const kafka = cluster.connect({ ...world, network: { ...world.network, connect } }, { requestTimeoutMs: 1_000 })
    const producer = kafka.producer({ deliveryTimeoutMs: 3_000, batchSize: 50_000, lingerMs: 0 })

    // Some batches are lost with their connection or time out in flight, and get new sequence numbers.
    const outcomes: Promise<unknown>[] = []
    for (let round = 0; round < 60; round++) {
      if (round % 15 === 5) cluster.inject('Produce', { close: 'before', times: 2 })
      if (round % 30 === 10) cluster.inject('Produce', { delayMs: 3_500, times: 4 })
      for (const topic of ['a', 'b']) {
        outcomes.push(settled(producer.send(topic, { value: `${topic}${round}`.padEnd(20_000, topic) })))
      }
      await cluster.sleep(100)
    }
    await Promise.all(outcomes)
    await producer.close()

    assert.ok(given.length > 50, `${given.length} buffers`)
    assert.equal(given.filter(({ bytes, copy }) => !bytes.equals(copy)).length, 0)
    for (const topic of ['a', 'b']) {
      const values = await cluster.values(topic)
      assert.ok(values.length > 0)
      assert.deepEqual(
        values.filter((value) => !new RegExp(`^${topic}\\d+${topic}+$`).test(value)),
        []
      )
    }
  }))
