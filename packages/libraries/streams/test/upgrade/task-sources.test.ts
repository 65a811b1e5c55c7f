import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TaskSources } from '../../src/assignment/task-sources.ts'
import { StreamsBuilder } from '../../src/index.ts'

function reading(...topics: string[]): TaskSources {
  const builder = new StreamsBuilder()
  builder.stream(topics).to('out')
  return new TaskSources(builder.build().builder, 'app')
}

test('a task runs only with all its source partitions', () => {
  const sources = reading('a', 'b')
  assert.equal(sources.agreesWith(reading('b', 'a').fingerprint, ['a', 'b']), true)
  assert.equal(sources.agreesWith(reading('a').fingerprint, ['a']), false)
  assert.equal(sources.agreesWith(undefined, ['a']), false)

  const [first, second] = [0, 1].map((partition) => ['a', 'b'].map((topic) => ({ topic, partition })))
  const tasks = new Map([first, second].map((inputs) => [sources.taskFor(inputs[0]) ?? assert.fail(), inputs]))
  assert.deepEqual(sources.findUnusable([...first, ...second], tasks), [])
  assert.deepEqual(sources.findUnusable([...first, second[0]], tasks), [second[0]])
})
