// Warns when records with a `deliverAt` header go to a topic that does not delay them. Such records are not rejected,
// because on those topics the header is ordinary data, which a mirror may copy or an application's scheduler may read.
import { errorText } from '@odradek/base'
import { DELIVER_AT_HEADER, JOB_GUARD, parseDeliverAt } from '@odradek/protocol'
import { findDelayObstacle } from '../admin/configs.ts'
import type { Cluster } from '../network/cluster.ts'
import type { PreparedRecord } from './prepared-record.ts'

/** A topic's setting can change, so it is read again after this time. */
const CHECK_INTERVAL_MS = 60_000

interface TopicCheck {
  nextCheckMs: number
  ignoresHeader: boolean
  warning?: string
}

export class DelayChecks {
  readonly #cluster: Cluster
  readonly #topics = new Map<string, TopicCheck>()
  readonly running = new Set<Promise<void>>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Returns 'alone' for a record that the broker may reject, which would also fail the other records in its batch. */
  inspect({ topic, headers }: PreparedRecord): 'alone' | 'batched' {
    const header = headers?.findLast(({ key }) => key === DELIVER_AT_HEADER)
    // The queue has checked that the leader accepts its commands.
    if (header === undefined || header.value === JOB_GUARD) return 'batched'

    const { clock } = this.#cluster.world
    const time = parseDeliverAt(typeof header.value === 'string' ? Buffer.from(header.value) : (header.value ?? null))
    if ('ms' in time && time.ms <= clock.now()) return 'batched'

    const check = this.#topics.get(topic) ?? { nextCheckMs: -Infinity, ignoresHeader: false }
    if (clock.monotonicMs() >= check.nextCheckMs) {
      check.nextCheckMs = clock.monotonicMs() + CHECK_INTERVAL_MS
      this.#topics.set(topic, check)
      const running = this.#check(topic, check).finally(() => this.running.delete(running))
      this.running.add(running)
    }
    return 'refusal' in time && !check.ignoresHeader ? 'alone' : 'batched'
  }

  forget(topic: string): void {
    this.#topics.delete(topic)
  }

  async #check(topic: string, check: TopicCheck): Promise<void> {
    let warning: string | undefined
    try {
      warning = await findDelayObstacle(this.#cluster, topic)
      check.ignoresHeader = warning !== undefined
    } catch (error) {
      warning = `Whether ${topic} delays records until their deliverAt is unknown. DescribeConfigs: ${errorText(error)}`
    }

    if (warning !== undefined && warning !== check.warning) {
      this.#cluster.world.logger.log('WARN', 'odradek.client.Producer', warning)
    }
    check.warning = warning
  }
}
