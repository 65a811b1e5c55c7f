// A broker validates a change of its settings before it forwards that change to the controller.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadBrokerConfig } from '@odradek/config'
import { CONFIG_RESOURCE_BROKER } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { refuseAlteration } from '../../src/cluster/config-admin.ts'

const properties = {
  'node.id': '1',
  'process.roles': 'broker',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': '2@controller:9093'
}

test('a stored setting that this version ignores blocks no other change of a broker, but cannot be set', async () => {
  const broker = partial<Parameters<typeof refuseAlteration>[0]>({
    nodeId: 1,
    isController: false,
    config: loadBrokerConfig({ properties }).config,
    image: { configs: () => new Map([['log.dirs', '/old']]) },
    authentication: { listeners: { checkChange: async () => {} } }
  })
  for (const resourceName of ['', '1']) {
    const resource = { resourceType: CONFIG_RESOURCE_BROKER, resourceName }
    const set = (name: string, value: string) =>
      refuseAlteration(broker, resource, partial({ ops: [{ op: 'SET', name, value }] }), { isForwarded: false })

    assert.equal(await set('log.retention.ms', '1000'), undefined)
    assert.equal((await set('log.dirs', '/new'))?.errorCode, ErrorCode.INVALID_REQUEST)
  }
})
