// The hash of an image is that of its snapshot, so a comparison of hashes cannot show a field that the snapshot loses.
// Runs alone, because it counts steps.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { countSteps } from '@odradek/testkit/count-steps'
import { deltaBetween } from '../../src/image/image-difference.ts'
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
  imageToRecords,
  MetadataDelta,
  MetadataImage,
  metadataRecord
} from '../../src/index.ts'
import { imageFromSnapshot } from '../../src/metadata-loader.ts'
import { incarnation } from '../support.ts'

const [id, other] = [1, 2].map(incarnation)
const node = {
  incarnationId: id,
  endPoints: [{ name: 'A', host: 'h', port: 1, securityProtocol: 2 }],
  features: [{ name: 'f', minSupportedVersion: 1, maxSupportedVersion: 2 }]
}
const records = [
  metadataRecord('FeatureLevelRecord', 0, { name: 'metadata.version', featureLevel: 30 }),
  metadataRecord('FeatureLevelRecord', 0, { name: 'eligible.leader.replicas.version', featureLevel: 1 }),
  metadataRecord('RegisterBrokerRecord', 4, {
    ...node,
    brokerId: 1,
    brokerEpoch: 5,
    rack: 'r',
    fenced: false,
    inControlledShutdown: true,
    logDirs: [id, other],
    cordonedLogDirs: [other]
  }),
  metadataRecord('RegisterControllerRecord', 0, { ...node, controllerId: 2 }),
  metadataRecord('TopicRecord', 0, { name: 't', topicId: id }),
  metadataRecord('PartitionRecord', 2, {
    topicId: id,
    partitionId: 0,
    replicas: [1, 2, 3],
    directories: [id, other, id],
    isr: [1],
    removingReplicas: [2],
    addingReplicas: [3],
    eligibleLeaderReplicas: [2, 3],
    lastKnownElr: [3, 1],
    leader: 1,
    leaderRecoveryState: 1,
    leaderEpoch: 6,
    partitionEpoch: 7
  }),
  metadataRecord('ConfigRecord', 0, { resourceType: 4, resourceName: '1', name: 'n', value: '' }),
  metadataRecord('ClientQuotaRecord', 0, {
    entity: [
      { entityType: 'client-id', entityName: null },
      { entityType: 'user', entityName: 'u' }
    ],
    key: 'k',
    value: 1.5
  }),
  metadataRecord('ProducerIdsRecord', 0, { brokerId: -1, brokerEpoch: -1, nextProducerId: 1000 }),
  metadataRecord('AccessControlEntryRecord', 0, {
    id,
    resourceType: 2,
    resourceName: 't',
    patternType: 4,
    principal: 'User:u',
    host: 'h',
    operation: 5,
    permissionType: 3
  }),
  metadataRecord('UserScramCredentialRecord', 0, {
    name: 'u',
    mechanism: 2,
    salt: Buffer.of(1),
    storedKey: Buffer.of(2),
    serverKey: Buffer.of(3),
    iterations: 4096
  }),
  metadataRecord('DelegationTokenRecord', 0, {
    tokenId: 't',
    owner: 'User:a',
    requester: 'User:b',
    renewers: ['User:c'],
    issueTimestamp: 1,
    expirationTimestamp: 2,
    maxTimestamp: 3
  })
].map(encodeMetadataRecord)
const restore = (count?: number) => imageFromSnapshot(records.slice(0, count), { offset: 1, epoch: 1 }, 0)

test('a snapshot has every field of every kind of record', () => {
  assert.deepEqual(
    Array.from(imageToRecords(restore()), encodeMetadataRecord).map(decodeMetadataRecord),
    records.map(decodeMetadataRecord)
  )
})

test('the difference to an image with only its version lists everything else as changed', () => {
  const full = restore()
  const delta = deltaBetween(full, restore(1))
  assert.deepEqual([...delta.deletedTopics.keys()], [...full.topicsById.keys()])
  assert.deepEqual([...delta.changedBrokers], [...full.brokers.keys()])
  assert.deepEqual([...delta.changedControllers], [...full.controllers.keys()])
  assert.deepEqual([...delta.changedScramCredentials], [...full.scramCredentials.keys()])
  assert.deepEqual(
    [...delta.changedFeatures],
    [...full.featureLevels.keys().filter((name) => name !== 'metadata.version')]
  )
  assert.equal(deltaBetween(full, restore()).changedBrokers.size, 0)
})

test('the difference between two images removes single values, changes others, and replaces a topic of the same name', () => {
  const scram = (mechanism: number, iterations: number) =>
    metadataRecord('UserScramCredentialRecord', 0, { name: 'u', mechanism, iterations })
  const setting = (resourceType: number, name: string, value: string) =>
    metadataRecord('ConfigRecord', 0, { resourceType, resourceName: 'x', name, value })
  const quota = (entityName: string | null, key: string, value: number) =>
    metadataRecord('ClientQuotaRecord', 0, { entity: [{ entityType: 'user', entityName }], key, value })
  const images = [3, 4].map((n) => {
    const own = [
      metadataRecord('TopicRecord', 0, { name: 'x', topicId: incarnation(n) }),
      ...[2, 32].flatMap((type) => [
        setting(type, 'same', '1'),
        setting(type, 'changed', `${n}`),
        setting(type, `own${n}`, '1')
      ]),
      ...[null, 'null', '<default>'].flatMap((user) => [quota(user, 'changed', n), quota(user, `own${n}`, 1)]),
      scram(n - 2, n)
    ]
    return imageFromSnapshot([...records, ...own.map(encodeMetadataRecord)], { offset: n, epoch: 1 }, 0)
  })
  assert.equal(images[0].configResources.size, 3)
  assert.equal(images[0].clientQuotas.size, 4)
  assert.equal(images[0].scramCredentials.size, 2)
  for (const [from, to] of [images, images.toReversed()]) {
    const delta = deltaBetween(from, to)
    assert.deepEqual([delta.changedConfigs.size, delta.changedClientQuotas.size], [2, 3])
    assert.equal(delta.changedScramCredentials.size, 2)
    assert.deepEqual([...delta.deletedTopics.keys()], [from.topicIds.get('x')])
    assert.deepEqual([...delta.changedTopics.keys()], [to.topicIds.get('x')])
  }
})

test('a topic that is changed and then deleted is published only as deleted', () => {
  const delta = deltaBetween(restore(), restore())
  delta.replay(metadataRecord('PartitionChangeRecord', 0, { topicId: id, partitionId: 0, leader: 2 }))
  delta.replay(metadataRecord('RemoveTopicRecord', 0, { topicId: id }))
  assert.equal(delta.changedTopics.size, 0)
  assert.deepEqual([...delta.deletedTopics], [[id, delta.base.topic('t')]])
})

test('many ACLs are written in the order of their ids, without sorting them all in one step', async () => {
  for (const count of [1100, 4400]) {
    const ids = Array.from({ length: count }, (_, index) => hash('md5', String(index), 'base64url'))
    const delta = new MetadataDelta(MetadataImage.EMPTY)
    for (const id of ids) delta.replay(metadataRecord('AccessControlEntryRecord', 0, { id, resourceName: id }))
    const image = delta.apply({ offset: 1, epoch: 1, timestampMs: 0 })

    const written: unknown[] = []
    let longest = 0
    await countSteps((steps) => {
      let before = 0
      for (const record of imageToRecords(image)) {
        written.push(record)
        longest = Math.max(longest, steps() - before)
        before = steps()
      }
    })
    assert.deepEqual(
      written,
      ids.sort().map((id) => metadataRecord('AccessControlEntryRecord', 0, { id, resourceName: id }))
    )
    assert.ok(longest <= 200, `${longest} of ${count}`)
  }
})
