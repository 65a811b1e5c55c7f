// Records the events of a test between a producer and a consumer group, and checks them. Events are added in the order
// in which they are observed; `violations` compares them with the final content of the log.
//
// Rules: every acknowledged record is in the log and is processed by the group; an idempotent producer writes no
// duplicates; an acknowledgement has the record's actual position; records with the same key are in send order, and are
// processed in that order, one at a time; committed records have finished processing.

export interface RecordPosition {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface LoggedRecord extends RecordPosition {
  readonly id: string
  readonly key: string | undefined
}

export interface DeliveryRules {
  /** A record may be in the log only once. */
  readonly isIdempotent: boolean
  /** True when a group has processed all records; false checks only the log. Default true. */
  readonly isConsumed?: boolean
  /** Records with the same key are processed one at a time. Default false. */
  readonly isSerialByKey?: boolean
}

interface Sent {
  readonly key: string | undefined
  readonly sequence: number
  acknowledged: RecordPosition | undefined
  isAcknowledged: boolean
}

interface Work {
  readonly position: RecordPosition
  readonly beganAt: number
  endedAt: number
  /** True for success: failed records are processed again. */
  isFinished: boolean
}

interface Commit {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly at: number
}

export class DeliveryHistory {
  readonly #sent = new Map<string, Sent>()
  readonly #works: Work[] = []
  readonly #commits: Commit[] = []
  #clock = 0

  /** Called before a record is passed to the producer. The test chooses a unique id for each record. */
  sending(id: string, key?: string): void {
    if (this.#sent.has(id)) throw new Error(`${id} is sent twice: give each record an id of its own`)
    this.#sent.set(id, { key, sequence: this.#sent.size, acknowledged: undefined, isAcknowledged: false })
  }

  /** Without a position, or with a negative offset, it only reports that the record was acknowledged. */
  acknowledged(id: string, position?: RecordPosition): void {
    const sent = this.#sent.get(id)
    if (sent === undefined) throw new Error(`${id} was never sent`)
    sent.isAcknowledged = true
    sent.acknowledged = position === undefined || position.offset < 0 ? undefined : position
  }

  /**
   * Called when the processing of a record begins. Call the result at its end, with `true` when it will not be
   * repeated.
   */
  begins(position: RecordPosition): (isFinished: boolean) => void {
    const work: Work = { position: position, beganAt: this.#clock++, endedAt: Infinity, isFinished: false }
    this.#works.push(work)
    return (isFinished) => {
      work.endedAt = this.#clock++
      work.isFinished = isFinished
    }
  }

  /** Called when the group sends a commit to the coordinator. */
  commits(topic: string, partition: number, offset: number): void {
    this.#commits.push({ topic, partition, offset, at: this.#clock++ })
  }

  get acknowledgedCount(): number {
    return [...this.#sent.values()].filter(({ isAcknowledged }) => isAcknowledged).length
  }

  get commitCount(): number {
    return this.#commits.length
  }

  /** The number of different processed records. */
  get finishedCount(): number {
    return new Set(this.#works.filter(({ isFinished }) => isFinished).map(({ position }) => text(position))).size
  }

  /** The first twenty violations, one line each. */
  violations(log: readonly LoggedRecord[], rules: DeliveryRules): string[] {
    const found = [
      ...this.#judgeLog(log, rules),
      ...this.#judgeOrder(log),
      ...(rules.isConsumed === false ? [] : [...this.#judgeCommits(log), ...this.#judgeWork(log)]),
      ...(rules.isSerialByKey === true ? this.#judgeKeys(log) : [])
    ]
    return found.slice(0, 20)
  }

  /** Throws with the violations. */
  check(log: readonly LoggedRecord[], rules: DeliveryRules): void {
    const found = this.violations(log, rules)
    if (found.length > 0) throw new Error(`${found.length} violation(s):\n${found.join('\n')}`)
  }

  *#judgeLog(log: readonly LoggedRecord[], { isIdempotent }: DeliveryRules): Generator<string> {
    const byId = Map.groupBy(log, ({ id }) => id)
    for (const [id, positions] of byId) {
      if (!this.#sent.has(id)) yield `invented: ${id} at ${text(positions[0])} was never sent`
      if (isIdempotent && positions.length > 1) yield `doubled: ${id} is at ${positions.map(text).join(' and ')}`
    }
    for (const [id, { isAcknowledged, acknowledged }] of this.#sent) {
      if (!isAcknowledged) continue
      const positions = byId.get(id)
      if (positions === undefined)
        yield `lost: ${id} was acknowledged${acknowledged === undefined ? '' : ` at ${text(acknowledged)}`} and is not there`
      else if (acknowledged !== undefined && !positions.some((position) => text(position) === text(acknowledged)))
        yield `misplaced: ${id} was acknowledged at ${text(acknowledged)} and is at ${positions.map(text).join(', ')}`
    }
  }

  /** Checks the order for each key by the first occurrence of each record. */
  *#judgeOrder(log: readonly LoggedRecord[]): Generator<string> {
    const lanes = Map.groupBy(
      log.filter(({ key }) => key !== undefined),
      ({ topic, key }) => `${topic}/${key}`
    )
    for (const [lane, records] of lanes) {
      if (new Set(records.map(({ partition }) => partition)).size > 1)
        yield `scattered: records of ${lane} are in several partitions`
      const firsts = new Map<string, LoggedRecord>()
      for (const record of records.toSorted((a, b) => a.offset - b.offset)) {
        if (!firsts.has(record.id)) firsts.set(record.id, record)
      }
      let last = -1
      for (const { id } of firsts.values()) {
        const sequence = this.#sent.get(id)?.sequence ?? last
        if (sequence < last) yield `out of order: ${id} of ${lane} lies behind a later one`
        last = Math.max(last, sequence)
      }
    }
  }

  *#judgeWork(log: readonly LoggedRecord[]): Generator<string> {
    const finished = new Set(this.#works.filter(({ isFinished }) => isFinished).map(({ position }) => text(position)))
    for (const record of log) {
      if (!finished.has(text(record))) yield `not worked on: ${record.id} at ${text(record)}`
    }
  }

  *#judgeCommits(log: readonly LoggedRecord[]): Generator<string> {
    const doneAt = new Map<string, number>()
    for (const { position, endedAt, isFinished } of this.#works) {
      const key = text(position)
      if (isFinished) doneAt.set(key, Math.min(doneAt.get(key) ?? Infinity, endedAt))
    }
    const partitions = Map.groupBy(log, ({ topic, partition }) => `${topic}-${partition}`)
    for (const { topic, partition, offset, at } of this.#commits) {
      for (const record of partitions.get(`${topic}-${partition}`) ?? []) {
        if (record.offset >= offset || (doneAt.get(text(record)) ?? Infinity) < at) continue
        yield `committed ahead: ${offset} of ${topic}-${partition} when ${record.id} at ${text(record)} was not finished`
      }
    }
  }

  /**
   * Checks that the first attempts for a key begin in log order, and never while its lane is working on another record
   * of that key.
   */
  *#judgeKeys(log: readonly LoggedRecord[]): Generator<string> {
    const keys = new Map(
      log.map((record) => [text(record), record.key === undefined ? undefined : `${record.topic}/${record.key}`])
    )
    const lanes = Map.groupBy(this.#works, ({ position }) => keys.get(text(position)))
    for (const [lane, works] of lanes) {
      if (lane === undefined) continue
      let open: Work | undefined
      let highest = -1
      for (const work of works) {
        if (open !== undefined && open.endedAt > work.beganAt)
          yield `overlapping: ${text(work.position)} of ${lane} was begun while ${text(open.position)} was worked on`
        if (work.position.offset > highest + 1 && this.#isSkipped(log, lane, highest, work, works))
          yield `skipped ahead: ${text(work.position)} of ${lane} was begun before the earlier records were finished`
        highest = Math.max(highest, work.position.offset)
        open = work
      }
    }
  }

  /** True when a record of the lane between the two was not finished when the work began. */
  #isSkipped(log: readonly LoggedRecord[], lane: string, highest: number, work: Work, works: readonly Work[]): boolean {
    return log.some(
      (record) =>
        `${record.topic}/${record.key}` === lane &&
        record.partition === work.position.partition &&
        record.offset > highest &&
        record.offset < work.position.offset &&
        !works.some(
          (other) => other.isFinished && other.endedAt < work.beganAt && other.position.offset === record.offset
        )
    )
  }
}

function text({ topic, partition, offset }: RecordPosition): string {
  return `${topic}-${partition}:${offset}`
}
