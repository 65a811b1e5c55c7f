// Measures the clock skew between a broker and this machine. The broker decides when a job is due, so delays must use
// its clock.
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ExtensionTag,
  extensionField,
  readExtension
} from '@odradek/protocol'
import type { Cluster } from '../network/cluster.ts'

/**
 * Returns the minimum by which the broker's clock is ahead, or behind if negative. Returns 0 if the broker does not
 * report its time.
 */
export async function readClockLeadMs(cluster: Cluster): Promise<number> {
  const { clock } = cluster.world
  const body = { resources: [], unknownTaggedFields: [extensionField(ExtensionTag.CLOCK)] }

  const sentMs = clock.now()
  const response = await cluster.call({ anyNode: true }, DescribeConfigsRequest, DescribeConfigsResponse, body)
  const data = readExtension(response, ExtensionTag.CLOCK)
  if (data?.length !== 8) return 0

  // Without skew, the broker's time lies between the request and its response.
  const brokerMs = Number(data.readBigInt64BE())
  return brokerMs < sentMs ? brokerMs - sentMs : Math.max(0, brokerMs - clock.now())
}
