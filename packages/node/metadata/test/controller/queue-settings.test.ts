import assert from 'node:assert/strict'
import { test } from 'node:test'
import { QUEUE_LIMITS_FEATURE, QueueSetting } from '@odradek/protocol'
import { named, registration, TestController } from './support.ts'

const RESOURCE = { resourceType: 2, resourceName: 'sms.jobs' }
const [SET, DELETE] = [0, 1]

function createController(): TestController {
  const controller = new TestController()
  const own = registration()
  const feature = { name: QUEUE_LIMITS_FEATURE, minSupportedVersion: 0, maxSupportedVersion: 1 }
  controller.call('registerBroker', { ...own, features: [...own.features, feature] })
  controller.beat(1)
  controller.createTopic('sms.jobs')
  return controller
}

function alter(controller: TestController, name: string, value: string | null): [string, string | null] {
  const configs = [{ configOperation: value === null ? DELETE : SET, name, value }]
  const request = { resources: [{ ...RESOURCE, configs }], validateOnly: false }
  return named(controller.call('incrementalAlterConfigs', request).responses[0])
}

const stored = ({ image }: TestController) => Object.fromEntries(image.configs(2, 'sms.jobs'))

test('an older broker prevents a pause even while it is fenced, but not the end of one', () => {
  const controller = createController()
  assert.deepEqual(alter(controller, QueueSetting.PAUSE, 'true'), ['NONE', null])
  controller.register({ brokerId: 2 })

  assert.deepEqual(alter(controller, 'segment.ms', '5000'), ['NONE', null])
  assert.deepEqual(alter(controller, QueueSetting.PAUSE, null), ['NONE', null])
  const [code, message] = alter(controller, QueueSetting.PAUSE, 'true')
  assert.equal(code, 'INVALID_CONFIG')
  assert.match(message ?? '', /^Broker 2 would ignore odradek.queue.pause/)
  assert.deepEqual(stored(controller), { 'segment.ms': '5000' })
})

test('a tool that replaces all settings of the topic does not end a pause', () => {
  const controller = createController()
  alter(controller, QueueSetting.PAUSE, '1000..')
  alter(controller, QueueSetting.CONCURRENCY, '3')
  controller.call('alterConfigs', { resources: [{ ...RESOURCE, configs: [] }], validateOnly: false })
  assert.deepEqual(stored(controller), { [QueueSetting.PAUSE]: '1000..' })

  alter(controller, QueueSetting.PAUSE, 'false')
  assert.deepEqual(stored(controller), {})
})
