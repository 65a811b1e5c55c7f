// Checks the metadata quorum for missing, lagging or too few voters, and for clock skew between the active controller
// and this machine.
import type { QuorumInfo } from '@odradek/client'
import { sleep } from '@odradek/world'
import type { Clients } from '../cluster/clients.ts'
import { counted, createFinding, type Finding } from './finding.ts'

/** Voters fetch several times a second, and each fetch updates their timestamp. */
const BEHIND_MS = 30_000
const SKEW_MS = 5000
/** A new leader has not yet received a fetch from any voter. */
const ELECTION_MS = 2000
const POLL_MS = 500

/** Findings are confirmed after the time of an election, except a lost voter whose broker is down too. */
export async function quorumFindings(clients: Clients, downBrokerIds: readonly number[]): Promise<Finding[]> {
  const isConfirmed = ({ check, examples }: Finding): boolean =>
    check === 'voters-lost' && examples.every((id) => downBrokerIds.includes(Number(id)))

  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const found = await checkQuorum(clients)
    if (waitedMs >= ELECTION_MS || found.every(isConfirmed)) return found
    await sleep(clients.world, POLL_MS)
  }
}

async function checkQuorum({ admin, world }: Clients): Promise<Finding[]> {
  const asked = world.clock.now()
  const quorum = await admin.describeMetadataQuorum()
  const time = timeOfLeader(quorum)
  const answered = world.clock.now()
  const skew = time === undefined ? 0 : Math.max(0, time - answered, asked - time)
  return [
    ...voterFindings(quorum),
    ...twoVoterFindings(quorum),
    ...createFinding('clock-skew', 'warning', skew > SKEW_MS ? [`controller ${quorum.leaderId}`] : [], () => ({
      what: `The clocks of the active controller and this machine are ${Math.round(skew / 1000)} s apart`,
      advice: 'Synchronize every machine by NTP: retention, transactions and tokens depend on the clock.'
    }))
  ]
}

/** A single voter is a deliberate choice, as in development. Two voters look redundant, but fail twice as often. */
function twoVoterFindings({ voters }: QuorumInfo): Finding[] {
  return createFinding('voters-two', 'warning', voters.length === 2 ? voters.map(replicaName) : [], () => ({
    what: 'The metadata quorum has two voters: if either fails, the cluster accepts no changes and elects no leaders',
    advice:
      'Add a third on another machine: odradek start --join BROKER --host NAME --voter. A static quorum first needs kafka-features upgrade --feature kraft.version=1.'
  }))
}

/** The leader's own entry contains its current time. */
export const timeOfLeader = ({ leaderId, voters }: QuorumInfo): number | undefined =>
  voters.find(({ replicaId }) => replicaId === leaderId)?.lastCaughtUpTimestamp

export function voterFindings(quorum: QuorumInfo): Finding[] {
  const [{ voters }, time] = [quorum, timeOfLeader(quorum)]
  const late = time === undefined ? [] : voters.filter((one) => time - (one.lastCaughtUpTimestamp ?? 0) > BEHIND_MS)
  const behind = late
    .filter(({ lastFetchTimestamp = 0 }) => (time ?? 0) - lastFetchTimestamp <= BEHIND_MS)
    .map(replicaName)
  const lost = late.map(replicaName).filter((id) => !behind.includes(id))
  const present = voters.length - lost.length
  // A controller with a new disk has a different directory id, and replicates the log as an observer.
  const wiped = lost.filter((id) =>
    quorum.observers.some((one) => replicaName(one) === id && (time ?? 0) - (one.lastFetchTimestamp ?? 0) <= BEHIND_MS)
  )
  const isLast = present - 1 <= voters.length / 2
  return [
    ...createFinding('voters-lost', isLast ? 'error' : 'warning', lost, () => ({
      what: `${counted(lost.length, 'controller', 'controllers')} of ${voters.length} in the metadata quorum ${lost.length === 1 ? 'is' : 'are'} unreachable${isLast ? ': if one more fails, the cluster accepts no changes' : ''}`,
      advice: `Start them. For one that will not return, run on a new machine with the same host name: odradek start --join BROKER --host NAME --replace ${lost[0]}`
    })),
    ...createFinding('voters-replaced', 'warning', wiped, () => ({
      what: `${counted(wiped.length, 'controller runs', 'controllers run')} with a new disk and cannot vote`,
      advice:
        'Remove the old voter with kafka-metadata-quorum remove-controller -i ID -d OLD_DIRECTORY_ID (describe --status shows it), then run add-controller with the settings of that node.'
    })),
    ...createFinding('voters-behind', 'warning', behind, () => ({
      what: `${counted(behind.length, 'controller is', 'controllers are')} behind in the metadata log`,
      advice:
        'Check the disk and the network of these nodes: kafka-metadata-quorum describe --replication shows their lag.'
    }))
  ]
}

const replicaName = ({ replicaId }: { readonly replicaId: number }): string => String(replicaId)
