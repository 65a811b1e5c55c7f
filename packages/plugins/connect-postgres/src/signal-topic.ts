// Reads signals from the first partition of `signal.kafka.topic`. The source's offset includes the next signal's
// offset, so no signal is lost or repeated. Until it does, reading starts at the consumer group's offset, where
// Debezium stopped.

import { errorText } from '@odradek/base'
import { Kafka } from '@odradek/client'
import type { Position } from './position.ts'
import type { Session } from './session.ts'
import { followSignal } from './signals.ts'

const POLL_MS = 200

export class SignalTopic {
  readonly #session: Session
  readonly #topic: string
  readonly #kafka: Kafka
  readonly #consumer: ReturnType<Kafka['consumer']>
  #polledMs = Number.NEGATIVE_INFINITY

  /** Undefined for a source without this channel. */
  static open(session: Session, position: Position): SignalTopic | undefined {
    const { signalTopic } = session.settings
    return signalTopic && new SignalTopic(session, signalTopic, position)
  }

  private constructor(
    session: Session,
    { topic, consumer }: NonNullable<Session['settings']['signalTopic']>,
    { nextSignal }: Position
  ) {
    this.#session = session
    this.#topic = topic
    this.#kafka = new Kafka({ brokers: consumer['bootstrap.servers'], world: session.world })
    this.#consumer = this.#kafka.consumer({
      'auto.offset.reset': 'earliest',
      'isolation.level': 'read_uncommitted',
      'allow.auto.create.topics': true,
      ...consumer,
      'enable.auto.commit': false
    })
    this.#consumer.assign([{ topic, partition: 0 }])
    const [storedTopic, offset] = nextSignal?.split(':') ?? []
    if (storedTopic === topic) this.#consumer.seek({ topic, partition: 0 }, Number(offset))
  }

  /**
   * The position after the signals that have arrived. It waits for none, and a topic that cannot be read does not stop
   * the stream.
   */
  async follow(start: Position): Promise<Position> {
    const session = this.#session
    const nowMs = session.world.clock.monotonicMs()
    if (nowMs - this.#polledMs < POLL_MS) return start
    this.#polledMs = nowMs
    const records = await this.#consumer.poll({ timeoutMs: 0, signal: session.signal }).catch((error) => {
      if (!session.signal.aborted) session.warn(`the signals in ${this.#topic} cannot be read: ${errorText(error)}`)
      return []
    })
    let position = start
    for (const { rawKey, rawValue, offset } of records) {
      position = { ...position, nextSignal: `${this.#topic}:${offset + 1}` }
      if (rawKey?.toString() !== session.settings.prefix || !rawValue?.length) continue
      const signal = parseSignal(rawValue.toString(), offset)
      if (signal === undefined) session.warn(`the signal at offset ${offset} of ${this.#topic} is not JSON with a type`)
      else position = await followSignal(session, position, signal)
    }
    return position
  }

  close(): Promise<void> {
    return this.#kafka.close()
  }
}

/** The id, type and data, as in a row of the table of signals. */
function parseSignal(text: string, offset: number): string[] | undefined {
  try {
    const { id, type, data } = JSON.parse(text)
    return typeof type === 'string'
      ? [String(id ?? `at offset ${offset}`), type, JSON.stringify(data ?? {})]
      : undefined
  } catch {
    return undefined
  }
}
