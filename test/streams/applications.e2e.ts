// Runs the tests of kafka-streams.slow.test.ts, on a broker in its own process: Odradek's, or Apache Kafka's with
// `--broker apache`.

import { testApplications } from '../../packages/libraries/streams/test/support/applications.ts'
import { quickGroups, testStreamsGroups } from '../../packages/libraries/streams/test/support/streams-groups.ts'
import { withoutKafka } from '../client/broker-of-suite.ts'
import { defaultKind, startBroker } from '../support/brokers.ts'

const start = async (overrides: Record<string, string> = {}) => {
  const broker = await startBroker({ overrides })
  return { bootstrapServers: broker.bootstrapServers, close: async () => broker[Symbol.asyncDispose]() }
}
testApplications(`streams applications on ${defaultKind}`, () => start(), withoutKafka())
testStreamsGroups(`streams groups on ${defaultKind}`, () => start(quickGroups), withoutKafka())
