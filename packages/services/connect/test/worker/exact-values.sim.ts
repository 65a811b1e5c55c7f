import assert from 'node:assert/strict'
import { NEW_CONNECTOR } from '../../src/settings.ts'
import { SinkTask } from '../../src/worker/sink-task.ts'
import { scenario } from './bench.ts'

scenario('a converter reads microseconds only for a new connector whose sink takes them', async ({ host }, cluster) => {
  host.plugins.add({
    type: 'converter',
    name: 'unit',
    version: '1',
    create: (_settings, { readsMicroseconds }) => ({
      fromConnect: () => null,
      toConnect: () => ({ schema: null, value: readsMicroseconds ? 'micros' : 'millis' })
    })
  })
  await using producer = cluster.kafka.producer()
  await producer.send('in', { value: 'a' })

  for (const [name, formats, takesMicroseconds, expected] of [
    ['new', NEW_CONNECTOR, true, 'micros'],
    ['existing', {}, true, 'millis'],
    ['other', NEW_CONNECTOR, false, 'millis']
  ] as const) {
    const written = Promise.withResolvers<unknown>()
    const task = new SinkTask(
      host,
      { connector: name, task: 0 },
      {
        type: 'sink',
        name,
        version: '1',
        isBuiltIn: true,
        open: () => ({ takesMicroseconds, write: ([record]) => written.resolve(record.value) })
      },
      { topics: 'in', 'value.converter': 'unit', ...formats }
    )
    assert.equal(await written.promise, expected, name)
    await task.stop()
  }
})
