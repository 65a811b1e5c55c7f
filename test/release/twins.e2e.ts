// The first seeded scenarios of both modes, with the latest release and with the current sources.
import { testExamples, testSeeds } from './twins/check.ts'
import { KNOWN_FAILURES } from './twins/known-failures.ts'

testSeeds('same', '1-2')
testSeeds('recommended', '1-2')
testExamples('known-failures.ts', KNOWN_FAILURES)
