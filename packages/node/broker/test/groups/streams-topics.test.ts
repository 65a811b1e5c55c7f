import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CreateTopicsResponse, ErrorCode } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { StreamsTopics } from '../../src/groups/streams-topics.ts'
import { type Outcome, scriptedCluster } from '../support/scripted-cluster.ts'

test('the members of a streams group learn why a topic was not created, and it is tried again later', async () => {
  const script: Outcome[] = ['lost', ErrorCode.POLICY_VIOLATION, ErrorCode.TOPIC_ALREADY_EXISTS]
  const { world, request } = scriptedCluster(script, (errorCode) =>
    CreateTopicsResponse.create({ topics: [{ name: 't', errorCode, errorMessage: null }] })
  )
  const topics = new StreamsTopics({ world, createTopics: request })
  const begin = () => topics.begin([{ name: 't' }], 1_000, partial({ identity: { owner: '' } }))
  for (const problem of ['t (lost)', 't (POLICY_VIOLATION)', undefined]) {
    assert.equal(begin(), undefined)
    await world.advance(999)
    assert.equal(begin(), problem)
    await world.advance(1)
  }
})
