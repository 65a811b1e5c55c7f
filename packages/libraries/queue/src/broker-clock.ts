// Measures the clock skew between a broker and this machine. The broker decides when a job is due, so delays must use
// its clock.

import type { ConfigResource } from '@odradek/client'
import { type Cluster, DELAY_SETTING, describeConfigsWith } from '@odradek/client/internal'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ExtensionTag,
  extensionField,
  type Input,
  readExtension
} from '@odradek/protocol'

export interface ClockReading {
  /** The most by which the broker's clock is ahead, so that no job runs early. 0 if it reports no time, or shows no skew. */
  clockLeadMs: number
  /** The round trip of the request, which limits the precision. */
  roundTripMs: number
  /** The result of `readClockOriginMs` at that time. */
  originMs: number
}

const CONFIG_RESOURCE_TOPIC = 2
const ASK_FOR_CLOCK = [extensionField(ExtensionTag.CLOCK)]

/** The local time at which the monotonic clock was 0. It changes when the local clock steps. */
export function readClockOriginMs({ world: { clock } }: Cluster): number {
  return clock.now() - clock.monotonicMs()
}

/** Asks one broker, without retries. Resolves to undefined for Apache Kafka, which does not report its time. */
export async function readLeaderDelays(cluster: Cluster, node: number, topic: string) {
  const resources = [{ resourceType: CONFIG_RESOURCE_TOPIC, resourceName: topic, configurationKeys: [DELAY_SETTING] }]
  const { response, reading } = await askWithClock(cluster, { node }, { resources })
  const setting = response.results[0]?.configs.find(({ name }) => name === DELAY_SETTING)
  return reading && { clockLeadMs: reading.clockLeadMs, hasDelays: setting?.value?.toLowerCase() === 'true' }
}

/** Reads settings and the clock in one request. It updates `result` even if the resource does not exist. */
export function describeWithClock(
  cluster: Cluster,
  resource: ConfigResource,
  options: { readonly names: readonly string[] | undefined },
  result: ClockReading
): ReturnType<typeof describeConfigsWith> {
  return describeConfigsWith(cluster, [resource], options, async (target, request, signal) => {
    const { response, reading } = await askWithClock(cluster, target, request, signal)
    Object.assign(result, reading)
    return response
  })
}

async function askWithClock(
  cluster: Cluster,
  target: Parameters<Cluster['attempt']>[0],
  request: Input<DescribeConfigsRequest>,
  signal?: AbortSignal
): Promise<{ response: DescribeConfigsResponse; reading?: ClockReading }> {
  const { clock } = cluster.world
  const body = { ...request, unknownTaggedFields: ASK_FOR_CLOCK }
  const sentMs = clock.now()
  const response = await cluster.attempt(target, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal })
  const receivedMs = clock.now()
  const data = readExtension(response, ExtensionTag.CLOCK)
  if (data?.length !== 8) return { response }

  // Without skew, the broker's time lies between the request and its response.
  const brokerMs = Number(data.readBigInt64BE())
  const clockLeadMs = brokerMs >= sentMs && brokerMs <= receivedMs ? 0 : brokerMs - sentMs
  return { response, reading: { clockLeadMs, roundTripMs: receivedMs - sentMs, originMs: readClockOriginMs(cluster) } }
}
