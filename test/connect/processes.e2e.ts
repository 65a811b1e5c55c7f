// Workers as processes of their own, which are killed or frozen while their connectors run.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../packages/services/connect/test/support/test-worker.ts'
import { Processes, put } from './processes.ts'

async function placesOf(url: string, name: string): Promise<string[]> {
  const response = await fetch(`${url}/connectors/${name}/status`)
  const { tasks = [] } = (await response.json()) as { tasks?: { state: string; worker_id: string }[] }
  return tasks.flatMap(({ state, worker_id }) => (state === 'RUNNING' ? [`http://${worker_id}`] : []))
}

const all = (until: number): string[] =>
  ['0', '1'].flatMap((id) => Array.from({ length: until }, (_, index) => `${id}:${index + 1}`)).sort()

test('a worker is killed in the middle of its work: nothing is lost, and nothing comes twice from the source', async () => {
  await using processes = await Processes.start()
  const [first, second] = [await processes.worker(), await processes.worker()]
  const copy = join(processes.folder, 'copy')
  const until = 1500
  await put(first.url, '/connectors/numbers/config', {
    'connector.class': 'numbers',
    topic: 'numbers',
    'tasks.max': 2,
    until
  })
  await put(second.url, '/connectors/copy/config', {
    'connector.class': 'FileStreamSink',
    topics: 'numbers',
    file: copy
  })
  await eventually(async () => {
    assert.equal(new Set(await placesOf(first.url, 'numbers')).size, 2)
    assert.ok((await readFile(copy, 'utf8')).split('\n').length > 300)
  })
  const [place] = await placesOf(first.url, 'copy')
  const [victim, other] = place === first.url ? [first, second] : [second, first]
  victim.child.kill('SIGKILL')
  await eventually(async () => assert.equal(new Set(await readLines(copy)).size, 2 * until), 90_000)
  // On a slow machine, the sink may have all records before the tasks have moved.
  await eventually(async () => assert.ok((await processes.values('numbers')).length >= 2 * until))
  await eventually(async () => assert.deepEqual(await placesOf(other.url, 'numbers'), [other.url, other.url]))
  assert.deepEqual((await processes.values('numbers')).sort(), all(until))
  assert.deepEqual([...new Set(await readLines(copy))].sort(), all(until))
})

test('a suspended worker that resumes after others took over its tasks writes no duplicates', async () => {
  await using processes = await Processes.start()
  const [first, second] = [await processes.worker(), await processes.worker()]
  const until = 1500
  await put(first.url, '/connectors/numbers/config', {
    'connector.class': 'numbers',
    topic: 'numbers',
    'tasks.max': 2,
    until
  })
  await eventually(async () => {
    assert.equal(new Set(await placesOf(first.url, 'numbers')).size, 2)
    assert.ok((await processes.values('numbers')).length > 200)
  })
  first.child.kill('SIGSTOP')
  await eventually(async () => assert.deepEqual(await placesOf(second.url, 'numbers'), [second.url, second.url]))
  first.child.kill('SIGCONT')
  await eventually(async () => assert.equal((await processes.values('numbers')).length, 2 * until), 90_000)
  assert.deepEqual((await processes.values('numbers')).sort(), all(until))
  await eventually(async () => assert.equal((await placesOf(first.url, 'numbers')).length, 2))
})

async function readLines(file: string): Promise<string[]> {
  return (await readFile(file, 'utf8')).split('\n').filter((line) => line !== '')
}
