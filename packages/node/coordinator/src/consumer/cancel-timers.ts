import { type GroupState, revocationTimer, sessionTimer } from '../group/group-state.ts'

export function cancelTimers(state: GroupState, groupId: string, memberId: string, { keepSession = false } = {}): void {
  const { timers } = state.environment
  timers.cancel(revocationTimer(groupId, memberId))
  if (!keepSession) timers.cancel(sessionTimer(groupId, memberId))
}
