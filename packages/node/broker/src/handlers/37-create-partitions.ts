import { CreatePartitionsRequest, CreatePartitionsResponse } from '@odradek/protocol'
import { ALTER, forEachItem, TOPIC } from '../access/access.ts'
import { defineForwarded, LOGS_AWAITED_MAX } from '../cluster/forwarded.ts'

export const createPartitionsHandler = defineForwarded(
  CreatePartitionsRequest,
  CreatePartitionsResponse,
  'createPartitions',
  {
    access: forEachItem('topics', ({ name }, { gate }) => gate.codeFor(ALTER, TOPIC, name)),
    mutations: {
      lists: ['topics'],
      countMutations: ({ name, count }: CreatePartitionsRequest['topics'][number], { image }) =>
        Math.max(0, count - (image.topic(name)?.partitions.size ?? count)),
      strictVersion: 3
    },
    logsAwaitedMax: LOGS_AWAITED_MAX,
    failure: (request, errorCode) => ({ results: request.topics.map(({ name }) => ({ name, errorCode })) })
  }
)
