// dd-trace replaces the export of this path with a subclass, which wraps `producer` and `consumer`.
const routeRun = require('./consumer/index.js')
const routeSends = require('./producer/messageProducer.js')

module.exports = class Kafka {
  #kafka

  constructor(config) {
    this.#kafka = new new.target.Implementation(config)
  }

  producer(config) {
    const producer = routeSends(this.#kafka.producer(config))
    const { transaction } = producer
    return Object.assign(producer, { transaction: async () => routeSends(await transaction()) })
  }

  consumer(config) {
    return routeRun(this.#kafka.consumer(config))
  }

  admin(config) {
    return this.#kafka.admin(config)
  }

  logger() {
    return this.#kafka.logger()
  }
}
