// A broker in this process, with a client and the `odradek` command.
import assert from 'node:assert/strict'
import { Kafka, type StartKafkaOptions, startKafka } from 'odradek'
import { runCommand } from '../../../packages/programs/odradek/test/support/run-command.ts'

const CONFIG = {
  'odradek.durability': 'page-cache',
  'num.partitions': 1,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1
}

export type TestNode = Awaited<ReturnType<typeof startNode>>

export async function startNode(options: StartKafkaOptions) {
  const broker = await startKafka({ ...options, config: { ...CONFIG, ...options.config } })
  const kafka = new Kafka({ brokers: broker.bootstrapServers, logger: { error: console.error } })
  return {
    broker,
    kafka,
    admin: kafka.admin(),
    producer: kafka.producer(),
    /** Runs a command that must succeed, and returns its output. Spaces separate its arguments. */
    async odradek(command: string): Promise<string> {
      const args = [...command.split(' '), '-b', broker.bootstrapServers]
      const { code, text } = await runCommand(args, { cwd: process.cwd() })
      assert.equal(code, 0, `odradek ${command}\n${text}`)
      return text
    },
    /** Returns the committed records of a partition. */
    async read(topic: string, partition = 0) {
      await using consumer = kafka.consumer({
        isolationLevel: 'read_committed',
        autoOffsetReset: 'earliest',
        fetchMaxWaitMs: 10
      })
      consumer.assign([{ topic, partition }])
      const [end] = (await consumer.endOffsets([{ topic, partition }])).values()
      const records = []
      while ((await consumer.position({ topic, partition })) < end) records.push(...(await consumer.poll(10)))
      return records
    },
    async [Symbol.asyncDispose]() {
      await kafka.close()
      await broker.close()
    }
  }
}
