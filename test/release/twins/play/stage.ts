// Everything that takes part in one play.
import type { Admin } from '@odradek/client'
import type { Kafka } from '@odradek/queue'
import type { Simulation } from '@odradek/world/sim'
import type { Scenario } from '../scenario.ts'
import type { Cluster } from './cluster.ts'
import type { Ledger } from './ledger.ts'
import type { Members } from './members.ts'
import type { Recorder } from './recorder.ts'
import type { Release } from './release.ts'
import type { Traffic } from './traffic.ts'

export interface Stage {
  readonly scenario: Scenario
  readonly schedule: number
  readonly sim: Simulation
  readonly cluster: Cluster
  readonly members: Members
  readonly traffic: Traffic
  readonly ledger: Ledger
  readonly recorder: Recorder
  /** The operator's clients. */
  readonly kafka: Kafka
  readonly admin: Admin
  readonly groupId: string
  /** The release that an upgrade installs. */
  readonly release: Release
}
