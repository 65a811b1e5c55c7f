import { CreateAclsRequest, CreateAclsResponse } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { refusalText } from '../access/refusal-text.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const createAclsHandler = defineForwarded(CreateAclsRequest, CreateAclsResponse, 'createAcls', {
  access: needsCluster(ALTER),
  needsAuthorizer: true,
  failure: ({ creations }, errorCode) => ({
    results: creations.map(() => ({ errorCode, errorMessage: refusalText(errorCode) }))
  })
})
