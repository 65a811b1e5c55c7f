import assert from 'node:assert/strict'
import { test } from 'node:test'
import { latestProductionMetadataVersion, metadataVersionByName } from '@odradek/protocol'
import { bootstrapFeatureLevels, bootstrapFeatureRecords } from '../../src/bootstrap.ts'
import { activationRecords } from '../../src/controller/activation.ts'
import { deltaBetween } from '../../src/image/image-difference.ts'
import { errorName, named, registration, TestController } from './support.ts'

const [UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE] = [1, 2, 3]

function update(
  controller: TestController,
  feature: string,
  maxVersionLevel: number,
  upgradeType = UPGRADE,
  validateOnly = false
): [string, string | null] {
  const response = controller.call('updateFeatures', {
    timeoutMs: 1000,
    featureUpdates: [{ feature, maxVersionLevel, allowDowngrade: false, upgradeType }],
    validateOnly
  })
  return named(response)
}

const FAILED = 'The update failed for all features since the following feature had an error: '

test('metadata.version can be raised, and lowered when no metadata is lost', () => {
  const controller = new TestController({ brokers: [1], metadataVersion: '4.0-IV3' })
  assert.deepEqual(update(controller, 'metadata.version', 29), ['NONE', null])
  assert.equal(controller.image.metadataVersion.name, '4.2-IV1')
  assert.deepEqual(update(controller, 'metadata.version', 28), [
    'INVALID_UPDATE_VERSION',
    `${FAILED}Invalid update version 28 for feature metadata.version. Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.`
  ])
  assert.deepEqual(update(controller, 'metadata.version', 28, SAFE_DOWNGRADE), ['NONE', null])
  assert.deepEqual(update(controller, 'metadata.version', 30, SAFE_DOWNGRADE), [
    'INVALID_UPDATE_VERSION',
    `${FAILED}Invalid update version 30 for feature metadata.version. Can't downgrade to a newer version.`
  ])
  assert.deepEqual(update(controller, 'metadata.version', 30), ['NONE', null])
  assert.deepEqual(update(controller, 'metadata.version', 29, SAFE_DOWNGRADE), [
    'INVALID_UPDATE_VERSION',
    `${FAILED}Unsupported metadata.version downgrade from 30 to 29. Refusing to perform the requested downgrade because it might delete metadata information.`
  ])
  assert.match(
    String(update(controller, 'metadata.version', 29, UNSAFE_DOWNGRADE)[1]),
    /Unsafe metadata downgrade is not supported in this version\.$/
  )
  controller.checkLaw()
})

test('a level that a node does not support is not finalized', () => {
  const controller = new TestController({ brokers: [1] })
  assert.deepEqual(update(controller, 'metadata.version', 34), [
    'INVALID_UPDATE_VERSION',
    `${FAILED}Invalid update version 34 for feature metadata.version. Local controller 1 only supports versions 7-33`
  ])
  assert.deepEqual(update(controller, 'nope', 1), [
    'INVALID_UPDATE_VERSION',
    `${FAILED}Invalid update version 1 for feature nope. Local controller 1 does not support this feature.`
  ])
  assert.deepEqual(update(controller, 'group.version', -1), [
    'INVALID_UPDATE_VERSION',
    `${FAILED}Invalid update version -1 for feature group.version. A feature version cannot be less than 0.`
  ])
  assert.match(
    String(update(controller, 'group.version', 0, 7)[1]),
    /The controller does not support the given upgrade type\.$/
  )
})

test('a level that depends on another feature is refused until that one is set', () => {
  const controller = new TestController({ brokers: [1], metadataVersion: '3.9-IV0' })
  assert.match(
    String(update(controller, 'eligible.leader.replicas.version', 1)[1]),
    /could not be set to 1 because it depends on metadata\.version level 23$/
  )
  const both = ['eligible.leader.replicas.version', 'metadata.version'].map((feature, index) => ({
    feature,
    maxVersionLevel: [1, 30][index],
    allowDowngrade: false,
    upgradeType: UPGRADE
  }))
  assert.equal(
    controller.call('updateFeatures', { timeoutMs: 1000, featureUpdates: both, validateOnly: false }).errorCode,
    0
  )
  assert.equal(controller.image.featureLevels.get('eligible.leader.replicas.version'), 1)
})

test('enabling ELR pins min.insync.replicas for the cluster', () => {
  const controller = new TestController({
    brokers: [1],
    featureLevels: new Map([['eligible.leader.replicas.version', 0]])
  })
  const configs = [{ name: 'min.insync.replicas', configOperation: 0, value: '1' }]
  controller.call('incrementalAlterConfigs', {
    resources: [{ resourceType: 4, resourceName: '1', configs }],
    validateOnly: false
  })
  assert.deepEqual(update(controller, 'eligible.leader.replicas.version', 1), ['NONE', null])
  assert.equal(controller.image.configs(4, '').get('min.insync.replicas'), '1')
  assert.equal(controller.image.configs(4, '1').size, 0)
  controller.checkLaw()
})

test('validateOnly changes nothing', () => {
  const controller = new TestController({ brokers: [1] })
  assert.deepEqual(update(controller, 'group.version', 0, SAFE_DOWNGRADE, true), ['NONE', null])
  assert.equal(controller.image.featureLevels.get('group.version'), 1)
  assert.deepEqual(update(controller, 'group.version', 0, SAFE_DOWNGRADE), ['NONE', null])
  assert.equal(controller.image.featureLevels.has('group.version'), false)
})

test('producer ids are issued in distinct blocks of a thousand', () => {
  const controller = new TestController({ brokers: [1, 2] })
  const allocate = (brokerId: number, brokerEpoch = controller.image.brokers.get(brokerId)?.epoch ?? -1) =>
    controller.call('allocateProducerIds', { brokerId, brokerEpoch })
  assert.deepEqual(allocate(1), { throttleTimeMs: 0, errorCode: 0, producerIdStart: 0, producerIdLen: 1000 })
  assert.equal(allocate(2).producerIdStart, 1000)
  assert.equal(allocate(1).producerIdStart, 2000)
  assert.equal(errorName(allocate(1, 0).errorCode), 'STALE_BROKER_EPOCH')
  assert.equal(controller.image.nextProducerId, 3000)
  controller.checkLaw()
})

test('an empty log starts with the bootstrap records in a transaction', () => {
  const bootstrapRecords = bootstrapFeatureRecords(bootstrapFeatureLevels(latestProductionMetadataVersion))
  const input = {
    isLogEmpty: true,
    isInTransaction: false,
    metadataVersion: latestProductionMetadataVersion,
    bootstrapRecords,
    minInSyncReplicas: 1
  }
  const types = (records: ReturnType<typeof activationRecords>): string[] => records.map(({ type }) => type)
  assert.deepEqual(types(activationRecords(input)), [
    'BeginTransactionRecord',
    ...Array(6).fill('FeatureLevelRecord'),
    'ConfigRecord',
    'EndTransactionRecord'
  ])
  assert.deepEqual(types(activationRecords({ ...input, isInTransaction: true })).slice(0, 2), [
    'AbortTransactionRecord',
    'BeginTransactionRecord'
  ])
  assert.deepEqual(activationRecords({ ...input, isLogEmpty: false }), [])
  assert.deepEqual(types(activationRecords({ ...input, isLogEmpty: false, isInTransaction: true })), [
    'AbortTransactionRecord'
  ])
})

test('a metadata.version without transactions starts without one', () => {
  const version = metadataVersionByName('3.5-IV2')
  assert.ok(version !== undefined)
  const bootstrapRecords = bootstrapFeatureRecords(bootstrapFeatureLevels(version))
  const input = {
    isLogEmpty: true,
    isInTransaction: false,
    metadataVersion: version,
    bootstrapRecords,
    minInSyncReplicas: 1
  }
  assert.deepEqual(
    activationRecords(input).map(({ type }) => type),
    ['FeatureLevelRecord']
  )
  assert.throws(() => activationRecords({ ...input, isInTransaction: true }), { code: 'METADATA_LOG_INVALID' })
})

test('subnets in ACLs and the unregistration of controllers begin with their metadata.version', () => {
  const controller = new TestController({ brokers: [1], metadataVersion: '4.3-IV0' })
  const createAcl = (host: string): string => {
    const creation = {
      resourceType: 2,
      resourceName: 't',
      resourcePatternType: 3,
      principal: 'User:a',
      host,
      operation: 3,
      permissionType: 2
    }
    return errorName(controller.call('createAcls', { creations: [creation] }).results[0].errorCode)
  }
  const unregister = (controllerId: number): string =>
    errorName(controller.call('unregisterController', { controllerId }).errorCode)
  const features = [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 33 }]
  controller.call('registerController', {
    controllerId: 2,
    incarnationId: 'AAAAAAAAAAAAAAAAAAAAAg',
    zkMigrationReady: false,
    listeners: [],
    features
  })
  assert.equal(createAcl(''), 'NONE')
  assert.deepEqual(update(controller, 'metadata.version', 31), ['NONE', null])
  assert.equal(createAcl(''), 'INVALID_REQUEST')
  assert.equal(createAcl('10.0.0.0/8'), 'UNSUPPORTED_VERSION')
  update(controller, 'metadata.version', 32)
  assert.deepEqual(['10.0.0.0/8', '::/0', '10.0.0/8', '1::2::3/8'].map(createAcl), [
    'NONE',
    'NONE',
    'INVALID_REQUEST',
    'INVALID_REQUEST'
  ])
  assert.equal(unregister(2), 'UNSUPPORTED_VERSION')
  update(controller, 'metadata.version', 33)
  const before = controller.image
  assert.deepEqual([1, 2, 2].map(unregister), ['INVALID_REQUEST', 'NONE', 'CONTROLLER_ID_NOT_REGISTERED'])
  assert.equal(deltaBetween(before, controller.image).apply(before.provenance).controllers.has(2), false)
})

test('a feature does not change while a voter has not registered, unless the metadata cannot have registrations', () => {
  const controller = new TestController({ metadataVersion: '3.6-IV2' })
  controller.voters = [{ id: 1 }, { id: 2 }]
  assert.deepEqual(update(controller, 'metadata.version', 21), ['NONE', null])
  assert.deepEqual(update(controller, 'metadata.version', 25), [
    'INVALID_UPDATE_VERSION',
    `${FAILED}Invalid update version 25 for feature metadata.version. controller 2 has not registered, and may not support this feature`
  ])
  assert.equal(controller.image.metadataVersion.level, 21)
  controller.call('registerController', { ...registration(), controllerId: 2, zkMigrationReady: false })
  assert.deepEqual(update(controller, 'metadata.version', 25), ['NONE', null])
})

test('unregistering a voter does not let a feature change without it', () => {
  const controller = new TestController({ brokers: [1] })
  controller.voters = [{ id: 1 }, { id: 2 }]
  const features = [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 33 }]
  controller.call('registerController', { ...registration(), controllerId: 2, zkMigrationReady: false, features })
  assert.deepEqual(update(controller, 'metadata.version', 33), ['NONE', null])

  assert.equal(errorName(controller.call('unregisterController', { controllerId: 2 }).errorCode), 'NONE')
  assert.match(String(update(controller, 'share.version', 1)), /controller 2 has not registered/)
})
