import { AlterClientQuotasRequest, AlterClientQuotasResponse, errorByCode } from '@odradek/protocol'
import { ALTER_CONFIGS, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const alterClientQuotasHandler = defineForwarded(
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
  'alterClientQuotas',
  {
    access: needsCluster(ALTER_CONFIGS),
    failure: ({ entries }, errorCode) => ({
      entries: entries.map(({ entity }) => ({ entity, errorCode, errorMessage: errorByCode(errorCode).message }))
    })
  }
)
