import { DeleteAclsRequest, DeleteAclsResponse } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { refusalText } from '../access/refusal-text.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const deleteAclsHandler = defineForwarded(DeleteAclsRequest, DeleteAclsResponse, 'deleteAcls', {
  access: needsCluster(ALTER),
  needsAuthorizer: true,
  failure: ({ filters }, errorCode) => ({
    filterResults: filters.map(() => ({ errorCode, errorMessage: refusalText(errorCode) }))
  })
})
