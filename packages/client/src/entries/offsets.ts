// `@odradek/client/offsets`: for the packages that commit offsets on behalf of their users.

export { DELETE_RECORDS_BY_ID } from '../admin/offsets.ts'
export { WATCH_RESET } from '../consumer/fetch/reset-warnings.ts'
export { RENEW_OFFSETS } from '../consumer/group/commits.ts'
export { RenewalTimer } from '../consumer/group/renewal-timer.ts'
export { findReadTopicIds } from '../metadata-sources.ts'
