// The tests of the latest release that previous-tests.e2e.ts leaves out, against the current sources.
import { testPreviousRelease } from './previous/run.ts'

testPreviousRelease('full')
