// The traffic of a broker, by topic and in total.

import type { LogManager } from '@odradek/storage'
import { counter, type Family, type Sample } from '../instruments/prometheus-text.ts'
import type { Traffic } from '../instruments/traffic.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

interface Sources {
  readonly logs: LogManager
  readonly replicas: ReplicaManager
}

type Key = Exclude<keyof Traffic, 'onAppend'>

const PREFIX = 'kafka_server_brokertopicmetrics'

/** The third element is the counter that indicates whether a topic is in use for this metric. */
const BY_TOPIC: readonly (readonly [name: string, key: Key, use: Key])[] = [
  ['messagesin', 'messagesIn', 'produceRequests'],
  ['bytesin', 'bytesIn', 'produceRequests'],
  ['bytesout', 'bytesOut', 'produceRequests'],
  ['bytesrejected', 'bytesRejected', 'produceRequests'],
  ['totalproducerequests', 'produceRequests', 'produceRequests'],
  ['failedproducerequests', 'failedProduceRequests', 'produceRequests'],
  ['totalfetchrequests', 'fetchRequests', 'produceRequests'],
  ['failedfetchrequests', 'failedFetchRequests', 'fetchRequests'],
  ['totalsharefetchrequests', 'shareFetchRequests', 'shareFetchRequests'],
  ['failedsharefetchrequests', 'failedShareFetchRequests', 'shareFetchRequests'],
  ['totalshareacknowledgementrequests', 'shareAcknowledgements', 'shareFetchRequests'],
  ['failedshareacknowledgementrequests', 'failedShareAcknowledgements', 'shareFetchRequests']
]

export function* trafficFamilies({ replicas, logs }: Sources): Generator<Family> {
  /** A topic in use reports zeros too, because Prometheus sees no increase in the first value of a series. */
  function* samples(key: Key, use: Key): Generator<Sample> {
    yield { value: replicas.traffic[key] }
    for (const { name, traffic } of replicas.topics()) {
      if (traffic[key] > 0 || traffic[use] > 0) yield { labels: { topic: name }, value: traffic[key] }
    }
  }
  for (const [name, key, use] of BY_TOPIC)
    yield { name: `${PREFIX}_${name}_total`, type: 'counter', samples: samples(key, use) }
  for (const key of [
    'replicationBytesIn',
    'replicationBytesOut',
    'reassignmentBytesIn',
    'reassignmentBytesOut'
  ] as const)
    yield counter(`${PREFIX}_${key.toLowerCase()}_total`, replicas.traffic[key])
  const invalid = logs.node.invalidAppends
  yield counter(`${PREFIX}_invalidmagicnumberrecords_total`, invalid.magic)
  yield counter(`${PREFIX}_invalidmessagecrcrecords_total`, invalid.crc)
  yield counter(`${PREFIX}_invalidoffsetorsequencerecords_total`, invalid['offset-or-sequence'])
  yield counter(`${PREFIX}_nokeycompactedtopicrecords_total`, invalid['no-key'])
}
