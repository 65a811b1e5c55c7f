// Each error field of each response gets an error in its turn, and the caller of the admin has to see it.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { inspect } from 'node:util'
import { ErrorCode } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { ClientConnection } from '@odradek/transport'
import { calls } from '../../../packages/libraries/client/test/admin/calls.ts'
import { BackupFixture } from '../../../packages/services/backup/test/support/backup-fixture.ts'

const ROUTING = /^(ApiVersions|Metadata|FindCoordinator)/
/** Entries that this broker has no reason to return. */
const ENTRIES: Record<string, object> = {
  DeleteAclsResponse: { filterResults: [{ matchingAcls: [{ resourceType: 2, resourceName: 'a' }] }] },
  DescribeShareGroupOffsetsResponse: { groups: [{ groupId: 'g', topics: [{ topicName: 'a', partitions: [{}] }] }] },
  OffsetFetchResponse: { groups: [{ groupId: 'g', topics: [{ name: 'a', partitions: [{}] }] }] },
  UpdateFeaturesResponse: { results: [{ feature: 'x' }] }
}
const IGNORED = [
  // A partition without a leader is still described.
  'describeTopics: DescribeTopicPartitionsResponse.topics.partitions',
  // Only versions before 8 have this field.
  'listConsumerGroupOffsets: OffsetFetchResponse',
  // An offline directory has no replicas, and does not hide those of the others.
  'describeReplicaLogDirs: DescribeLogDirsResponse.results'
]

function* errorFields(value: unknown, path: string): Generator<[string, { errorCode: unknown }]> {
  if (!(value instanceof Object) || value instanceof Uint8Array) return
  if ('errorCode' in value) yield [path, value]
  for (const [key, inner] of Object.entries(value))
    yield* errorFields(inner, Array.isArray(value) ? path : `${path}.${key}`)
}

sweepSeeds('the admin hides no error of a response', { seeds: 1 }, async (sim) => {
  const fixture = await BackupFixture.start(sim, { brokers: 1 })
  const fields = new Set<string>()
  let isArmed = false
  let failing: string | undefined
  const { send } = ClientConnection.prototype
  mock.method(
    ClientConnection.prototype,
    'send',
    async function (this: ClientConnection, ...args: Parameters<typeof send>) {
      const honest = await send.apply(this, args)
      const [, codec] = args
      if (!isArmed || !this.address.endsWith(':9092') || ROUTING.test(codec.name)) return honest
      const response = codec.name in ENTRIES ? codec.create(ENTRIES[codec.name]) : honest
      for (const [path, holder] of errorFields(response, codec.name)) {
        fields.add(path)
        holder.errorCode = path === failing ? ErrorCode.POLICY_VIOLATION : ErrorCode.NONE
      }
      return response
    }
  )
  const hidden: string[] = []
  let count = 0
  for (const [name, call] of Object.entries(calls)) {
    isArmed = false
    await sim.complete(fixture.admin.createTopics(['a'], { ifNotExists: true }))
    isArmed = true
    const show = (outcome: unknown) => inspect(outcome, { depth: null })
    const attempt = () => sim.complete(Promise.resolve(call(fixture.admin)).then(show, show))
    failing = undefined
    fields.clear()
    await attempt()
    count += fields.size
    for (failing of [...fields]) if (!(await attempt()).includes('POLICY_VIOLATION')) hidden.push(`${name}: ${failing}`)
  }
  mock.reset()
  assert.deepEqual(hidden, IGNORED)
  assert.ok(count >= 55, `${count} fields`)
})
