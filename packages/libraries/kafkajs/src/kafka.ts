// The `Kafka` class of the kafkajs API.
import { createAdmin } from './admin.ts'
import { type ClientBase, checkConfig, hasExactFailures, mergeRetries, withoutNull } from './config.ts'
import { createConsumer } from './consumer.ts'
import { createLogger } from './logger.ts'
import { createProducer } from './producer.ts'
import type {
  Admin,
  AdminConfig,
  Consumer,
  ConsumerConfig,
  KafkaConfig,
  Logger,
  Producer,
  ProducerConfig,
  RetryOptions
} from './types.ts'

export class Kafka {
  readonly #config: KafkaConfig
  readonly #logger: Logger
  readonly #runners: ClientBase['runners'] = new Set()

  /** Throws KafkaJSNotImplemented for options that are not supported. */
  constructor(given: KafkaConfig) {
    const config = withoutNull(given)
    this.#config = { ...config, exactFailures: hasExactFailures(config) }
    this.#logger = createLogger(config.logLevel, config.logCreator)
    checkConfig(config, this.#logger)
  }

  producer(config?: ProducerConfig): Producer {
    return createProducer(this.#base(config?.retry), withoutNull(config))
  }

  consumer(config: ConsumerConfig): Consumer {
    return createConsumer(this.#base(config?.retry), withoutNull(config))
  }

  admin(config?: AdminConfig): Admin {
    return createAdmin(this.#base(config?.retry))
  }

  logger(): Logger {
    return this.#logger
  }

  #base(retry: RetryOptions | null | undefined): ClientBase {
    return {
      config: this.#config,
      logger: this.#logger,
      runners: this.#runners,
      retries: mergeRetries(this.#config.retry, retry ?? undefined)
    }
  }
}
