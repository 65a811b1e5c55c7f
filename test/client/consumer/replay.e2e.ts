// Batches and replays against a real broker: Odradek's by default, Apache Kafka's with ODRADEK_INTEROP_BROKER=apache.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, test } from 'node:test'
import { startConsole } from '@odradek/testkit/console'
import { notifications } from '../../../examples/collaboration/groups/notifications.ts'
import { search } from '../../../examples/collaboration/groups/search.ts'
import { messages } from '../../../examples/collaboration/messages.ts'
import { runCommand } from '../../../packages/programs/odradek/test/support/run-command.ts'
import { defaultKind } from '../../support/brokers.ts'
import { brokerOfSuite, withoutKafka } from '../broker-of-suite.ts'
import { eventually } from '../eventually.ts'

/** Stands in for Elasticsearch: it records the texts of bulk writes, and rejects them while it is read-only. */
async function startIndex() {
  const texts: string[] = []
  let isReadOnly = false
  const server = createServer(async (request, response) => {
    const lines = (await text(request)).split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)))
    if (request.url?.endsWith('_settings')) isReadOnly = lines[0]['index.blocks.write']
    if (request.url?.endsWith('_bulk') && !isReadOnly) texts.push(...lines.flatMap((line) => line.text ?? []))
    response.end(JSON.stringify({ errors: isReadOnly }))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, texts, [Symbol.dispose]: () => server.close().closeAllConnections() }
}

describe(`replays and recipes against ${defaultKind}`, { skip: withoutKafka(), timeout: 240_000 }, () => {
  const own = brokerOfSuite({}, { logger: {} })

  test('the chat replays dead letters from code, the command and the console, and notifies once', async () => {
    const { kafka, broker } = own
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    await admin.createTopics([messages])
    using index = await startIndex()
    await using shown = await startConsole(kafka)
    const [indexer, notifier] = [await search(kafka, index), notifications(kafka)]
    await Promise.all([indexer.start(), notifier.start()])

    const assertNoLag = async (groupId: string) => assert.equal((await admin.describeGroupLag(groupId)).lag, 0)
    const repair = () =>
      fetch(`${index.url}/messages/_settings`, { method: 'PUT', body: '{"index.blocks.write":false}' }).then(() => {})
    const replays: Record<string, () => Promise<unknown>> = {
      code: async () => indexer.replay?.(),
      command: async () => {
        await repair()
        const args = ['group', 'replay', 'search', '-t', 'messages.failed', '--brokers', broker.bootstrapServers]
        const dry = await runCommand([...args, '--dry-run'])
        assert.deepEqual(dry, { code: 0, text: 'would replay to search: 1; other records: 0\n' })
        assert.deepEqual(await runCommand(args), { code: 0, text: 'replayed to search: 1; other records: 0\n' })
      },
      console: async () => {
        await repair()
        const path = '/topics/messages.failed/replay/search'
        assert.ok((await (await fetch(`${shown.url}/topics/messages.failed/records`)).text()).includes(path))
        assert.match(
          await shown.submit(path, {}),
          /1 dead letter would return to search.*after newer records of its key/
        )
        assert.match(await shown.submit(path, { confirmed: 'true' }), /Replayed 1 dead letter to search/)
        assert.match(await shown.submit(path, {}), /No dead letter is left/)
      }
    }

    const sent: string[] = []
    for (const [name, replay] of Object.entries(replays)) {
      await indexer.break?.()
      await producer.send(messages, { key: 'general', value: { channel: 'general', user: 'dev', text: `@${name}` } })
      await eventually(() => assertNoLag('search'))
      assert.deepEqual(index.texts, sent)

      await replay()
      await eventually(() => assertNoLag('search'))
      sent.push(`@${name}`)
      assert.deepEqual(index.texts, sent)
    }

    await eventually(() => assertNoLag('notifications'))
    const mentions = notifier.results() as { text: string }[]
    assert.deepEqual(mentions.map((mention) => mention.text).reverse(), sent)
    await Promise.all([indexer.stop(), notifier.stop()])
  })
})
