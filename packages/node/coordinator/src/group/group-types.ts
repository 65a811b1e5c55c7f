// The four types of groups behind the interface `Group`.
import { ClassicGroup } from '../classic/classic-group.ts'
import { ClassicView } from '../classic/classic-view.ts'
import { restartSession } from '../classic/rebalance.ts'
import { ConsumerView } from '../consumer/consumer-view.ts'
import { ShareView } from '../share/share-view.ts'
import { StreamsView } from '../streams/streams-view.ts'
import type { GroupTypes } from './group-state.ts'

export const groupTypes: GroupTypes = {
  view(state, { groupId, stored, offset }) {
    if (stored.type === 'consumer') return new ConsumerView(state, stored, offset)
    if (stored.type === 'share') return new ShareView(state, stored, offset)
    if (stored.type === 'streams') return new StreamsView(state, stored, offset)
    const classic = offset === undefined ? state.classicGroup(groupId) : state.activeGroup(groupId)
    return new ClassicView(state, classic ?? ClassicGroup.restore(groupId, stored.value))
  },
  startSessions(state, group) {
    for (const member of group.members.values()) restartSession(state, group, member)
  }
}
