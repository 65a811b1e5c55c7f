// Replays random records, and compares the indexes and the difference between images with searches of all entries.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { createPrng } from '@odradek/base'
import { aclMatches } from '@odradek/security'
import { testSeeds } from '@odradek/testkit'
import { hostedPartitions, partitionsWhere } from '../../src/controller/leadership.ts'
import { createAclSearch, findAcls } from '../../src/image/find-acls.ts'
import { deltaBetween } from '../../src/image/image-difference.ts'
import {
  encodeMetadataRecord,
  imageToRecords,
  MetadataDelta,
  MetadataImage,
  type MetadataRecord,
  metadataRecord,
  type PartitionRegistration,
  quotaNameKey
} from '../../src/index.ts'
import { imageFromSnapshot } from '../../src/metadata-loader.ts'

type Pick = <T>(values: readonly T[]) => T

const IDS = Array.from({ length: 40 }, (_, index) => `${String(index).padStart(21, '0')}A`)
// "Aa" and "BB" have the same hash, and brokers 1 and 32 the same bit in a replica mask.
const NAMES = ['Aa', 'BB', 'A', 'Aa1', '*', 'x'.repeat(300)]
const BROKERS = [0, 1, 30, 32]
const USERS = ['User:a', 'User:b', 'User:*']
const HOSTS = ['*', '10.0.0.1', '10.0.0.2']

function topicChange(image: MetadataImage, pick: Pick): MetadataRecord {
  const topicId = pick(IDS.slice(0, 5))
  const topic = image.topicById(topicId)
  if (topic === undefined) return metadataRecord('TopicRecord', 0, { name: topicId, topicId })
  if (pick(IDS) === IDS[0]) return metadataRecord('RemoveTopicRecord', 0, { topicId })
  const partitionId = Math.min(pick([0, 1, 2]), topic.partitions.size)
  const replicas = [...new Set([pick(BROKERS), pick(BROKERS)])]
  const fields = {
    topicId,
    partitionId,
    replicas,
    leader: pick([-1, ...replicas]),
    addingReplicas: pick([[], [], [0]])
  }
  return partitionId < topic.partitions.size && pick([true, false])
    ? metadataRecord('PartitionChangeRecord', 0, fields)
    : metadataRecord('PartitionRecord', 0, fields)
}

function randomRecord(image: MetadataImage, pick: Pick): MetadataRecord {
  const id = pick(IDS)
  const isRemoval = pick([true, false])
  const entry = {
    resourceType: pick([2, 3]),
    resourceName: pick(NAMES),
    patternType: pick([3, 4]),
    operation: pick([3, 4])
  }
  const entity = pick([['user'], ['user', 'client-id']]).map((entityType) => ({
    entityType,
    entityName: pick([null, 'a'])
  }))
  const resource = { resourceType: pick([2, 32]), resourceName: pick(IDS.slice(0, 5)) }
  return pick([
    topicChange(image, pick),
    isRemoval && image.acls.has(id)
      ? metadataRecord('RemoveAccessControlEntryRecord', 0, { id })
      : metadataRecord('AccessControlEntryRecord', 0, { id, ...entry, principal: pick(USERS), host: pick(HOSTS) }),
    metadataRecord('ConfigRecord', 0, { ...resource, name: pick(['a', 'b']), value: pick([null, null, '1', '2']) }),
    metadataRecord('ClientQuotaRecord', 0, { entity, key: pick(['a', 'b']), value: pick([1, 2]), remove: isRemoval }),
    metadataRecord('UserScramCredentialRecord', 0, { name: pick(NAMES), mechanism: 1, salt: Buffer.from(pick(USERS)) }),
    isRemoval
      ? metadataRecord('RemoveDelegationTokenRecord', 0, { tokenId: pick(NAMES) })
      : metadataRecord('DelegationTokenRecord', 0, { tokenId: pick(NAMES), owner: pick(USERS), requester: pick(USERS) })
  ])
}

const assertSameSet = (actual: Iterable<unknown>, expected: Iterable<unknown>): void =>
  assert.deepEqual([...actual].sort(), [...expected].sort())

function checkPartitionIndexes(image: MetadataImage): void {
  const count = (matches: (partition: PartitionRegistration) => boolean) =>
    [...image.topics()]
      .map(({ id, partitions }) => [id, [...partitions].filter(matches).length])
      .filter(([, n]) => n !== 0)
  assert.equal(image.partitionCount, [...partitionsWhere(image, () => true)].length)
  assert.deepEqual(
    [...image.leaderlessTopics],
    count(({ leader }) => leader === -1)
  )
  assert.deepEqual(
    [...image.reassigningTopics],
    count(({ addingReplicas }) => addingReplicas.length > 0)
  )
  assert.deepEqual(
    [...image.imbalancedTopics],
    count(({ leader, replicas }) => leader !== replicas[0])
  )
  for (const id of BROKERS)
    assert.deepEqual(
      [...hostedPartitions(image, id)],
      [...partitionsWhere(image, ({ replicas }) => replicas.includes(id))]
    )
}

function checkOtherIndexes(image: MetadataImage, pick: Pick): void {
  const keysWhere = <V>(map: Iterable<[string, V]>, matches: (value: V) => boolean) =>
    [...map].filter(([, value]) => matches(value)).map(([key]) => key)
  assert.deepEqual(
    image.configsOfType(2),
    [...image.configResources.values()].filter(({ type }) => type === 2)
  )
  const quotas = keysWhere(image.clientQuotas, ({ entity }) => entity.get('user') === null)
  assertSameSet(image.quotasByName.keys(quotaNameKey('user', null)), quotas)
  const tokens = keysWhere(image.delegationTokens, ({ owner, requester }) => [owner, requester].includes(USERS[0]))
  assertSameSet(image.tokensByParty.keys(USERS[0]), tokens)

  const search = createAclSearch(image)
  for (let round = 0; round < 20; round++) {
    const filter = {
      resourceTypeFilter: pick([1, 2]),
      resourceNameFilter: pick([null, pick(NAMES)]),
      patternTypeFilter: pick([1, 2, 3, 4]),
      principalFilter: pick([null, pick(USERS)]),
      hostFilter: pick([null, pick(HOSTS)]),
      operation: pick([1, 3]),
      permissionType: 1
    }
    const expected = keysWhere(image.acls, (entry) => aclMatches(filter, entry))
    for (const found of [findAcls(image, filter), search(filter)])
      assertSameSet(
        found.map(({ id }) => id),
        expected
      )
  }
}

function checkDifference(base: MetadataImage, image: MetadataImage): void {
  const delta = deltaBetween(base, image)
  const different = (part: 'acls' | 'clientQuotas' | 'configResources' | 'scramCredentials' | 'delegationTokens') =>
    [...new Set([...base[part].keys(), ...image[part].keys()])].filter(
      (key) => !isDeepStrictEqual(base[part].get(key), image[part].get(key))
    )
  assertSameSet(delta.changedAcls, different('acls'))
  assertSameSet(delta.changedClientQuotas, different('clientQuotas'))
  assertSameSet(delta.changedConfigs.keys(), different('configResources'))
  assertSameSet(delta.changedScramCredentials, different('scramCredentials'))
  assertSameSet(delta.changedDelegationTokens, different('delegationTokens'))
  assertSameSet(
    delta.deletedTopics.keys(),
    base.topicsById.keys().filter((id) => !image.topicsById.has(id))
  )
  for (const { id, partitions } of image.topics()) {
    const before = base.topicById(id)
    const changed = [...partitions.entries()].filter(([at, now]) => !isDeepStrictEqual(before?.partitions.get(at), now))
    assert.equal(delta.changedTopics.has(id), before === undefined || changed.length > 0)
    assertSameSet(
      delta.changedTopics.get(id)?.changedPartitions ?? [],
      changed.map(([at]) => at)
    )
  }
}

for (const seed of testSeeds(3)) {
  test(`indexes and differences equal a search of all entries (seed ${seed})`, () => {
    const prng = createPrng(seed)
    const pick: Pick = (values) => values[prng.below(values.length)]
    let image = MetadataImage.EMPTY
    for (let round = 0; round < 50; round++) {
      const base = image
      const delta = new MetadataDelta(base)
      for (let step = 0; step < 12; step++) {
        delta.replay(randomRecord(image, pick))
        image = delta.apply(base.provenance)
      }
      checkPartitionIndexes(image)
      checkOtherIndexes(image, pick)
      checkDifference(base, image)
      // An image from a snapshot shares nothing with the previous one.
      checkDifference(
        base,
        imageFromSnapshot(Array.from(imageToRecords(image), encodeMetadataRecord), base.provenance, 0)
      )
    }
  })
}
