import { AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, errorByCode } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const alterUserScramCredentialsHandler = defineForwarded(
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
  'alterUserScramCredentials',
  {
    access: needsCluster(ALTER),
    failure: ({ deletions, upsertions }, errorCode) => {
      const users = new Set([...deletions, ...upsertions].map(({ name }) => name))
      return {
        results: Array.from(users, (user) => ({ user, errorCode, errorMessage: errorByCode(errorCode).message }))
      }
    }
  }
)
