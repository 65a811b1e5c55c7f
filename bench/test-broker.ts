// node bench/test-broker.ts: what a broker costs a test suite in another language. It measures the time from the command
// to the first acknowledged record, beside a fresh Apache Kafka, and then 500 pytest tests with a broker each. Linux only.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { builtWheel, installPlugin } from '../test/package/any-language/wheel.ts'
import { startBroker } from '../test/support/brokers.ts'
import { kafkaClassPath, pythonWithClients } from '../test/support/toolchains.ts'

const FIRST_RECORD = `
import os
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0})
errors = []
producer.produce("orders", b"tea", on_delivery=lambda error, _: errors.append(error))
producer.flush(120)
assert errors == [None], errors`

const python = pythonWithClients('pytest.txt')
const env = installPlugin(python, builtWheel())
const odradek = join(env.PYTHONPATH ?? '', 'odradek/js/node_modules/odradek/lib/bin/odradek.mjs')
const run = (program: string, args: string[], more = {}): unknown =>
  execFileSync(program, args, { env: { ...env, ...more }, stdio: 'inherit' })
const secondsSince = (startMs: number): number => Math.round(performance.now() - startMs) / 1000

function odradekSeconds(): number {
  const startMs = performance.now()
  run(process.execPath, [odradek, 'exec', python, '-c', FIRST_RECORD])
  return secondsSince(startMs)
}

/** Includes formatting the directory. Java has its default flags, without a class archive. */
async function apacheSeconds(): Promise<number> {
  const classPath = kafkaClassPath()
  const startMs = performance.now()
  await using broker = await startBroker({ kind: 'apache', classPath, javaFlags: [], startTimeoutMs: 180_000 })
  run(python, ['-c', FIRST_RECORD], { KAFKA_BOOTSTRAP_SERVERS: broker.bootstrapServers })
  const seconds = secondsSince(startMs)
  await broker.kill()
  return seconds
}

const [ours, theirs] = [odradekSeconds(), await apacheSeconds()]
console.log(`first record: Odradek ${ours} s, Apache Kafka ${theirs} s, ratio ${(ours / theirs).toFixed(2)}`)
run(python, ['-m', 'pytest', '-qs', '-p', 'no:cacheprovider', join(import.meta.dirname, 'test_brokers.py')])
