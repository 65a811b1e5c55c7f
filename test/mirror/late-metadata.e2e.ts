import { test } from 'node:test'
import { startKafka } from 'odradek'
import { firstContact } from './first-contact.ts'

test('Connect, MirrorMaker, Streams, the console and the commands start on a broker whose metadata is late', async () => {
  await using broker = await startKafka()
  broker.metadataDelayMs = 1500
  await firstContact(broker.bootstrapServers, { isPrompt: true })
})
