import { test } from 'node:test'
import type { DescribeConfigsRequest } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { readGroupRules } from '../../src/share/worker/group-rules.ts'
import { refusal, ScriptedBrokers, watch } from '../support/scripted-brokers.ts'

const ofBroker = [
  ['has it', { configs: [{ name: 'group.share.delivery.count.limit', value: '3' }] }, 3, false],
  ['hides it', refusal('CLUSTER_AUTHORIZATION_FAILED'), 5, true]
] as const

for (const [what, result, deliveriesMax, isAssumed] of ofBroker) {
  test(`a group without a limit of its own has ${deliveriesMax} deliveries if the broker ${what}`, async (t) => {
    const brokers = new ScriptedBrokers(t)
    brokers.handlers.DescribeConfigs = ({ resources }: DescribeConfigsRequest) => ({
      results: resources.map((resource) => (resource.resourceName === 'g' ? resource : { ...resource, ...result }))
    })

    const rules = watch(readGroupRules(brokers.cluster(), 'g', {}))
    await brokers.advance(0)
    assertFields(rules, { state: 'done', value: { deliveriesMax, isAssumed } })
  })
}
