// The metrics of this node as a member of the metadata quorum. Rates and the times of commits cover the time since the
// previous scrape.
import type { MetadataNode } from '@odradek/metadata'
import type { ConnectionObserver } from '@odradek/transport'
import { counter, type Family, gauge } from '../instruments/prometheus-text.ts'
import { QuorumRates } from './quorum-rates.ts'

export class QuorumMetrics {
  readonly #rates = new QuorumRates()
  readonly #channel = { request: 0, response: 0, outgoing_byte: 0, incoming_byte: 0 }
  #commits = { count: 0, totalMs: 0 }

  /** Counts the traffic on this node's connections to other members. */
  readonly observer: ConnectionObserver = {
    onRequest: (_, bytes) => {
      this.#channel.request++
      this.#channel.outgoing_byte += bytes
    },
    onResponse: (_, bytes) => {
      this.#channel.response++
      this.#channel.incoming_byte += bytes
    },
    onTimeout: () => {},
    onAuthenticated: () => {},
    onAuthenticationFailed: () => {}
  };

  *families(metadata: MetadataNode, nowMs: number): Generator<Family> {
    const { role, votedId, commitTimes, observerCount, hasUncommittedVoterChange } = metadata.quorumMetrics
    const { appended, fetched } = this.#rates.read(metadata, nowMs)
    const [before, { count, totalMs }] = [this.#commits, commitTimes]
    this.#commits = { count, totalMs }
    const gauges = {
      current_leader: metadata.leaderId,
      // A leader has voted for itself, even if it has forgotten the election.
      current_vote: metadata.isLeader ? metadata.leaderId : votedId,
      number_of_voters: metadata.membership.voters.length,
      current_epoch: metadata.leaderEpoch,
      high_watermark: metadata.highWatermark,
      log_end_offset: metadata.logEndOffset,
      log_end_epoch: metadata.log.lastEpoch,
      number_of_observers: observerCount,
      uncommitted_voter_change: metadata.isLeader ? Number(hasUncommittedVoterChange) : undefined,
      election_latency_avg: metadata.stats.electionMs,
      commit_latency_max_total: commitTimes.maxMs,
      append_records_rate: appended,
      fetch_records_rate: fetched,
      commit_latency_avg: (totalMs - before.totalMs) / Math.max(1, count - before.count)
    }
    commitTimes.maxMs = 0
    for (const [name, value] of Object.entries(gauges)) {
      if (value !== undefined) yield gauge(`kafka_server_raftmetrics_${name}`, value)
    }
    yield {
      name: 'kafka_server_raftmetrics_current_state',
      type: 'gauge',
      samples: [{ labels: { current_state: role }, value: 1 }]
    }
    for (const [name, value] of Object.entries(this.#channel))
      yield counter(`kafka_server_raftchannelmetrics_${name}_total`, value)
  }
}
