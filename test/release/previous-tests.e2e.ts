// The cheapest tests of the latest release for the client, queues, Streams and HTTP, against the current sources.
import { testPreviousRelease } from './previous/run.ts'

testPreviousRelease('gate')
