// Apache Kafka responds to a change when its controller has committed it. Its broker applies the change later.
import assert from 'node:assert/strict'
import {
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
  DescribeClientQuotasRequest,
  DescribeClientQuotasResponse,
  ErrorCode
} from '@odradek/protocol'
import { eventually } from '../client/eventually.ts'
import { RawClient } from './raw-client.ts'

const WAIT_MS = 60_000
const entity = [{ entityType: 'client-id', entityName: 'applied' }]

/**
 * Resolves when the broker has applied all earlier changes. It sets a quota and removes it: a broker describes a change
 * before it has made the logs and ACLs for it, but begins with the next change only afterwards.
 */
export async function untilApplied(port: number): Promise<void> {
  const client = await RawClient.connect(port, { answerTimeoutMs: WAIT_MS })
  try {
    for (const remove of [false, true]) {
      const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: 1e9, remove }] }]
      const altered = await client.call(AlterClientQuotasRequest, AlterClientQuotasResponse, 1, { entries })
      assert.equal(altered.entries[0].errorCode, ErrorCode.NONE)
      await eventually(async () => {
        const components = [{ entityType: 'client-id', matchType: 0, match: 'applied' }]
        const found = await client.call(DescribeClientQuotasRequest, DescribeClientQuotasResponse, 1, { components })
        assert.equal(found.entries?.length, remove ? 0 : 1)
      }, WAIT_MS)
    }
  } finally {
    client.close()
  }
}
