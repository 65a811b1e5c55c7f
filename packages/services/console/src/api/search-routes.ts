// The route of the HTTP API that searches several topics.
import { searchTopics } from '@odradek/operations'
import type { Call } from '../router.ts'
import { LIMIT_MAX, parseTopicsQuery } from './requests.ts'
import { named } from './schemas.ts'

const text = (description: string) => ({ type: 'string', description })

export const searchApiRoute = {
  method: 'GET',
  path: '/api/search',
  permission: 'broker: filtered',
  about: 'Searches several topics, with the retry topics, dead letters and failed jobs that are named after them',
  response: named('FoundInTopics'),
  query: {
    search: text('text or conditions, as for the records of one topic'),
    topics: text('names of topics or queues, or prefixes such as shop.*, separated by commas (default: all)'),
    partial: { type: 'boolean', description: 'true: text also matches inside a longer id or word' },
    since: text('a time (default: the oldest records)'),
    committed: { type: 'boolean', description: 'true: without the records of aborted and open transactions' },
    limit: { type: 'integer', description: `at most ${LIMIT_MAX}` },
    after: text('nextId of the previous page')
  },
  run: async ({ clients, query, request }: Call) => ({
    body: await searchTopics(clients, parseTopicsQuery(query), request.signal)
  })
} as const
