// Measures the clock skew between a broker and this machine. The broker decides when a job is due, so delays must use
// its clock.

import type { ConfigResource } from '@odradek/client'
import { type Cluster, describeConfigsWith } from '@odradek/client/internal'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ExtensionTag,
  extensionField,
  readExtension
} from '@odradek/protocol'

export interface ClockReading {
  /** The minimum by which the broker's clock is ahead, or behind if negative. 0 if it does not report its time. */
  clockLeadMs: number
}

const ASK_FOR_CLOCK = [extensionField(ExtensionTag.CLOCK)]

export async function readClockLeadMs(cluster: Cluster): Promise<number> {
  const { clock } = cluster.world
  const body = { resources: [], unknownTaggedFields: ASK_FOR_CLOCK }

  const sentMs = clock.now()
  const response = await cluster.call({ anyNode: true }, DescribeConfigsRequest, DescribeConfigsResponse, body)
  return toClockLeadMs(response, { sentMs, receivedMs: clock.now() })
}

/** Reads settings and the clock in one request. It updates `reading` even if the resource does not exist. */
export function describeWithClock(
  cluster: Cluster,
  resource: ConfigResource,
  options: { readonly names: readonly string[] | undefined },
  reading: ClockReading
): ReturnType<typeof describeConfigsWith> {
  const { clock } = cluster.world
  return describeConfigsWith(cluster, [resource], options, async (target, request, signal) => {
    const body = { ...request, unknownTaggedFields: ASK_FOR_CLOCK }
    const sentMs = clock.now()
    const response = await cluster.attempt(target, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal })
    reading.clockLeadMs = toClockLeadMs(response, { sentMs, receivedMs: clock.now() })
    return response
  })
}

function toClockLeadMs(
  response: DescribeConfigsResponse,
  { sentMs, receivedMs }: { readonly sentMs: number; readonly receivedMs: number }
): number {
  const data = readExtension(response, ExtensionTag.CLOCK)
  if (data?.length !== 8) return 0

  // Without skew, the broker's time lies between the request and its response.
  const brokerMs = Number(data.readBigInt64BE())
  return brokerMs < sentMs ? brokerMs - sentMs : Math.max(0, brokerMs - receivedMs)
}
