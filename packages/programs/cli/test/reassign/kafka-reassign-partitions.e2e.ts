import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { startNode } from '../support/node.ts'
import { runCommand } from '../support/transcripts.ts'

test('a move to an unknown log directory fails with the reason', async (t) => {
  const node = await startNode(t)
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-reassign-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  await using kafka = new Kafka({ brokers: node.bootstrap })
  await kafka.admin().createTopics(['pay'])
  const partitions = [{ topic: 'pay', partition: 0, replicas: [1], log_dirs: ['/nowhere'] }]
  writeFileSync(join(cwd, 'plan.json'), JSON.stringify({ version: 1, partitions }))
  const args = ['--bootstrap-server', node.bootstrap, '--execute', '--reassignment-json-file', 'plan.json']
  const { exitCode, stdout } = await runCommand({ tool: 'kafka-reassign-partitions', args }, { ...node, cwd })
  assert.equal(exitCode, 1)
  assert.match(
    stdout,
    /\nCaused by: org\.apache\.kafka\.common\.errors\.LogDirNotFoundException: .*log directory is not found/
  )
})

test('--verify and --cancel clear the throttles of a plan that names a removed broker', async (t) => {
  const node = await startNode(t)
  const cwd = mkdtempSync(join(tmpdir(), 'odradek-reassign-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  await using kafka = new Kafka({ brokers: node.bootstrap })
  await kafka.admin().createTopics(['pay'])
  const partitions = [{ topic: 'pay', partition: 0, replicas: [1, 7], log_dirs: ['any', '/data'] }]
  writeFileSync(join(cwd, 'plan.json'), JSON.stringify({ version: 1, partitions }))
  const run = (...args: string[]) =>
    runCommand(
      { tool: 'kafka-reassign-partitions', args: [...args, '--reassignment-json-file', 'plan.json'] },
      { ...node, cwd }
    )

  for (const action of ['--verify', '--cancel']) {
    const { exitCode, stdout, stderr } = await run('--bootstrap-server', node.bootstrap, action)
    assert.equal(exitCode, 0)
    assert.match(stdout, /throttles on broker 1\nClearing topic-level throttles on topic pay\n$/)
    assert.match(stderr, /^Skipping broker 7,/)
  }

  writeFileSync(join(cwd, 'plan.json'), JSON.stringify({ partitions: [{ topic: 'pay', partition: 0, replicas: [7] }] }))
  for (const args of [
    ['--bootstrap-server', node.bootstrap, '--verify'],
    ['--bootstrap-server', node.bootstrap, '--cancel'],
    ['--bootstrap-controller', node.controller, '--cancel']
  ]) {
    const { exitCode, stderr } = await run(...args, '--preserve-throttles')
    assert.deepEqual([exitCode, stderr], [0, ''], args.join(' '))
  }
})
