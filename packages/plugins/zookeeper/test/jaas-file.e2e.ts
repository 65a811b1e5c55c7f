import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { freePortWithQuorum } from '@odradek/testkit/ports'
import { startService } from './support.ts'

const command = join(import.meta.dirname, '../../../programs/cli/bin/kafka-server-start.mjs')

test('a broker on ZooKeeper takes its credentials from the JAAS file of KAFKA_OPTS', {
  timeout: 120_000
}, async (t) => {
  const { server } = await startService(t)
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-jaas-'))
  const settings = [
    `zookeeper.connect=127.0.0.1:${server.port}`,
    `listeners=SASL_PLAINTEXT://127.0.0.1:${await freePortWithQuorum()}`,
    `log.dirs=${cwd}/logs`,
    'security.inter.broker.protocol=SASL_PLAINTEXT',
    'sasl.enabled.mechanisms=PLAIN',
    'sasl.mechanism.inter.broker.protocol=PLAIN'
  ]
  writeFileSync(join(cwd, 'server.properties'), settings.join('\n'))
  const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'
  writeFileSync(join(cwd, 'jaas.conf'), `KafkaServer { ${login} };`)
  const env = { ...process.env, KAFKA_OPTS: '-Djava.security.auth.login.config=jaas.conf' }
  const broker = spawn(process.execPath, [command, 'server.properties'], {
    cwd,
    env,
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const exited = once(broker, 'exit')
  t.after(async () => {
    broker.kill('SIGKILL')
    await exited
    rmSync(cwd, { recursive: true })
  })
  for await (const line of createInterface(broker.stdout)) if (line.includes('[KafkaServer id=1001] started')) return
  assert.fail('the broker ended before it had started')
})
