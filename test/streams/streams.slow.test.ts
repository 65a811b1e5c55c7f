import { startKafka } from 'odradek'
import { testApplications } from './applications.ts'
import { quickGroups, testStreamsGroups } from './streams-groups.ts'

testApplications('streams applications', () => startKafka())
testStreamsGroups('streams groups', () => startKafka({ config: quickGroups }))
