import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Admin } from '@odradek/client'
import { METRIC_ENTRY_PREFIX, type OpenService } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { openServiceFindings } from '../../src/checkup/open-services.ts'

test('an open service is reported unless ACLs keep its callers from making changes', async () => {
  const limited = { name: 'HTTP', principal: 'User:web' }
  const rows: [OpenService[], string, 'READ' | 'WRITE' | 'ALL', boolean][] = [
    [[], 'User:*', 'ALL', false],
    [[{ name: 'HTTP' }], 'User:web', 'READ', true],
    [[limited], 'User:web', 'READ', false],
    [[limited], 'User:other', 'WRITE', false],
    [[limited], 'User:web', 'WRITE', true],
    [[limited], 'User:*', 'ALL', true]
  ]
  for (const [open, principal, operation, isReported] of rows) {
    const entries = new Map([[`${METRIC_ENTRY_PREFIX}services`, { value: JSON.stringify(open) }]])
    const outcomes = async () => ({ values: new Map([['BROKER:1', { name: '1', entries }]]), errors: new Map() })
    const admin = partial<Admin>({
      describeConfigs: () => ({ outcomes }),
      describeAcls: async () => [{ principal, operation }]
    })
    const findings = await openServiceFindings({ admin }, [1], assert.fail)
    assert.deepEqual(
      findings.flatMap(({ examples }) => examples),
      isReported ? ['service HTTP of broker 1'] : []
    )
  }
})
