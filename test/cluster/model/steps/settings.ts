// Settings of topics and of the cluster change, and users get and lose their rights.

import { DAY_MS } from '../model.ts'
import type { Step } from '../scenario.ts'

const changeRetention: Step = {
  name: "change a topic's retention",
  weight: 1,
  async run(scenario) {
    const picked = scenario.pickTopic()
    if (picked === undefined) return 'skipped'

    const { name, topic } = picked
    topic.settings['retention.ms'] = String(scenario.random.pick([-1, 2000 * DAY_MS]))
    await scenario.configure({ type: 'TOPIC', name }, topic.settings)
    return 'done'
  }
}

const changeMinIsr: Step = {
  name: "change the cluster's minimum ISR",
  weight: 2,
  async run(scenario) {
    const { inherited } = scenario.state
    const value = inherited['min.insync.replicas'] === '1' ? '2' : '1'
    await scenario.configure({ type: 'BROKER', name: '' }, { 'min.insync.replicas': value })
    inherited['min.insync.replicas'] = value
    return 'done'
  }
}

export const changeRights: Step = {
  name: "change a user's rights and quota",
  weight: 1,
  async run({ admin, random, state: { users } }) {
    const user = random.pick(['ann', 'bob'])
    const acl = {
      resourceType: 'TOPIC',
      resourceName: 'orders',
      patternType: 'LITERAL',
      principal: `User:${user}`,
      host: '*',
      operation: 'READ',
      permission: 'ALLOW'
    } as const

    if (users.has(user)) {
      await admin.deleteAcls([acl])
      users.delete(user)
    } else {
      await admin.createAcls([acl])
      users.add(user)
    }
    await admin.alterClientQuotas([{ entity: { user }, ops: { consumer_byte_rate: users.has(user) ? 1000 : null } }])
    return 'done'
  }
}

export const settingSteps = [changeRetention, changeMinIsr, changeRights]
