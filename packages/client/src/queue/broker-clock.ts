// Compares the clock of a broker with this one. The broker decides when a job is due, so a delay counts from its time.
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ExtensionTag,
  extensionField,
  readExtension
} from '@odradek/protocol'
import type { Cluster } from '../network/cluster.ts'

/** How far the broker's clock is surely ahead, or behind if negative. 0 if the broker does not report its time. */
export async function readClockLeadMs(cluster: Cluster): Promise<number> {
  const { clock } = cluster.world
  const body = { resources: [], unknownTaggedFields: [extensionField(ExtensionTag.CLOCK)] }

  const sentMs = clock.now()
  const response = await cluster.call({ anyNode: true }, DescribeConfigsRequest, DescribeConfigsResponse, body)
  const data = readExtension(response, ExtensionTag.CLOCK)
  if (data?.length !== 8) return 0

  // Equal clocks give a time between the request and its response.
  const brokerMs = Number(data.readBigInt64BE())
  return brokerMs < sentMs ? brokerMs - sentMs : Math.max(0, brokerMs - clock.now())
}
