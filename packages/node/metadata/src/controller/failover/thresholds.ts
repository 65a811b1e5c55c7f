// The thresholds of the failover rules, in the controller and in the brokers. They are tuned against each other and
// against Kafka's default timeouts, and thresholds.test.ts states their order. They are not settings.

export const FAILOVER = {
  /** A probe is an attempt to connect. */
  probeTimeoutMs: 1000,

  // ---- the controller probes the hosts of brokers (unreachable-hosts.ts)

  hostProbeIntervalMs: 200,
  /** A single unanswered probe may be a lost packet. */
  suspectProbes: 2,
  hostProbesMin: 5,
  /** The probes last for a session divided by this, so a longer session also tolerates a longer network outage. */
  hostProbeSessionDivisor: 9,
  /** Voters fetch twice in this time. */
  quorumSilenceMs: 1000,

  // ---- a heartbeat is late

  /** A controller with such a broker does not hand over. Just above the default interval of heartbeats. */
  overdueHeartbeatMs: 2200,
  /** A report of links is current for a session divided by this. By default, four heartbeats fit into a session. */
  linkReportSessionDivisor: 4,
  /** Brokers fetch the metadata log within this time, whereas finding a new controller can take them seconds. */
  announceMs: 500,

  // ---- a broker that is cut off (isolation.ts)

  /** Silence is counted in checks, so a pause of this process counts as one check. */
  checkMs: 250,
  /** A peer is silent once a fetch or its response is overdue by this long. */
  graceMs: 1500,
  /** A broker that has not heard the quorum for this long judges no links. Longer than a usual controller election. */
  offlineMs: 2000,
  /**
   * Longer than a usual controller election, during which no broker hears the quorum. But a leader that was fenced
   * early must release its clients within 3 s (X4).
   */
  redirectAfterMs: 3000,
  /** A network that has worked for a moment gets as long as after its first failure, which took a second to notice. */
  redirectAfterReturnMs: 4000,
  /** How long a broker waits for the quorum to confirm that it still leads. */
  confirmTimeoutMs: 1000,
  /** A consumer gets empty responses for this long before each redirect, so that it sees the end of its partitions. */
  emptyFetchesMs: 400,

  // ---- brokers probe each other (link-watch.ts)

  /** A probe that is still unanswered at the next round makes its link unsteady. */
  linkRoundMs: 500,
  /** A link has been broken for this long when its first probe times out. */
  firstLinkProbeMs: 2500,
  /** The controller's request to probe all peers holds for this many heartbeat intervals. */
  probeAllHeartbeats: 2,
  /** The time that the controller gets to fence one end of a link, before the leaders shrink their ISRs. */
  linkFencingMs: 2500
} as const
