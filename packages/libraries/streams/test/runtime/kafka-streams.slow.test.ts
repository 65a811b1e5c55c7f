import { startKafka } from 'odradek'
import { testApplications } from '../support/applications.ts'
import { quickGroups, testStreamsGroups } from '../support/streams-groups.ts'

testApplications('streams applications', () => startKafka())
testStreamsGroups('streams groups', () => startKafka({ config: quickGroups }))
