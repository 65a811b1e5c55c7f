// The backup and restore commands on a local folder. environments.e2e.ts has the slower tests.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka, startKafka } from 'odradek'
import { repositoryRoot as root } from '../support/toolchains.ts'
import { LONG, shell } from './shell.ts'

test('the commands of the guide print what it shows', LONG, async () => {
  await using kafka = await startKafka()
  const steps = [
    ...readFileSync(join(root, 'docs/operate/backup/backup.md'), 'utf8').matchAll(/^\$ (.*)\n((?:[^$`].*\n)*)/gm)
  ]
  assert.ok(steps.length >= 9)
  const comparable = (text: string) => text.replace(/\S+Z |\S+ KB|^\d records sent\n/g, '')
  const printed: string[] = []
  for (const [, line] of steps) printed.push(await shell(line.includes('backups') ? `${line} -o table` : line, kafka))
  assert.deepEqual(
    printed.map(comparable),
    steps.map(([, , shown]) => comparable(shown))
  )
})

test('a refusal lists all obstacles, and the command that it suggests works', LONG, async () => {
  await using broker = await startKafka({ topics: [{ name: 'orders', partitions: 1 }] })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const location = `"ann's \\$backups"`
  await shell(`odradek backup ${location}`, broker)
  await kafka.producer().send('orders', { value: 'tea' })

  const refusal = await shell(`! odradek restore ${location} --topic orders --as-of ${Date.now()}`, broker)
  assert.match(refusal, /TOPIC_EXISTS.*TIME_NOT_REACHED/s)
  for (const setting of ['basic.auth.user.info=ann:hush', 'schema.registry.url=http://ann:hush@localhost']) {
    const discreet = await shell(`! odradek restore ${location} --topic orders -X ${setting}`, broker)
    assert.match(discreet, /repeat the command with: --/)
    assert.doesNotMatch(discreet, /hush/)
  }

  const command = refusal.trim().split('\n').at(-1)!
  assert.match(await shell(command, broker), /"topic":"restored-orders","partitions":1,"offsets":1/)
})
