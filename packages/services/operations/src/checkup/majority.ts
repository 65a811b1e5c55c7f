// Detects a cluster without an active controller. Only the quorum leader responds to DescribeQuorum, and without a
// leader that request would block its connection for a minute. This check therefore asks the brokers when they last
// heard from a leader.
import { sleep } from '@odradek/world'
import { readClusterMetric } from '../cluster/broker-metrics.ts'
import type { Clients } from '../cluster/clients.ts'
import { Refusal } from '../refusal.ts'
import { unreachableBrokers } from './brokers.ts'
import { createFinding, type Finding, listed } from './finding.ts'

type QuorumClients = Pick<Clients, 'admin' | 'world'>

interface QuorumContact {
  readonly leaderlessMs: number
  readonly voters: readonly number[]
}

/** A leader responds to a fetch twice a second. */
const SUSPECT_MS = 1000
/** Longer than an election takes. */
const LOST_MS = 10_000
const POLL_MS = 1000
const TIMEOUT_MS = 5000

/** Empty if any broker knows a leader or is an Apache Kafka broker. Waits for an election in progress. */
export async function majorityFindings(
  { admin, world }: QuorumClients,
  brokers: readonly number[]
): Promise<Finding[]> {
  for (let waitedMs = 0; waitedMs <= LOST_MS; waitedMs += POLL_MS) {
    const byBroker = await readClusterMetric<QuorumContact>(admin, brokers, 'quorum', { timeoutMs: TIMEOUT_MS })
    const contacts = [...byBroker.values()]
    const leaderlessMs = Math.min(...contacts.map((contact) => contact?.leaderlessMs ?? 0))

    if (contacts.length === 0 || leaderlessMs < SUSPECT_MS) break
    if (leaderlessMs >= LOST_MS) return describeLoss({ leaderlessMs, voters: contacts[0]?.voters ?? [] }, brokers)
    await sleep(world, POLL_MS)
  }
  return []
}

/** Fails early for a task that needs the controller, and would otherwise time out. */
export async function requireMajority(clients: QuorumClients): Promise<void> {
  const { nodes } = await clients.admin.describeCluster()
  const unreachable = await unreachableBrokers(clients, nodes)
  const reachable = nodes.map(({ id }) => id).filter((id) => !unreachable.includes(id))

  const loss = (await majorityFindings(clients, reachable)).at(0)
  if (loss !== undefined) throw new Refusal('CONFLICT', `${loss.what}. ${loss.advice}`)
}

function describeLoss({ leaderlessMs, voters }: QuorumContact, running: readonly number[]): Finding[] {
  const unseen = voters.filter((id) => !running.includes(id))
  const suspects = unseen.length > 0 ? unseen : voters

  return createFinding('voters-without-majority', 'error', suspects.map(String), () => ({
    what:
      `The metadata quorum has lost its majority: of the voters ${listed(voters)}, ` +
      `none has been the leader for ${Math.round(leaderlessMs / 1000)} s, so partition leaders, topics and nodes cannot change`,
    advice:
      'Start the voters, or repair the network between the nodes. If most voters are permanently lost, stop all nodes, ' +
      'and run on the survivors: odradek cluster recover --lost IDS --dry-run'
  }))
}
