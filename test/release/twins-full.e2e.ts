// The seeded scenarios that twins.e2e.ts leaves out.
import { testExamples, testNoise, testSeeds } from './twins/check.ts'
import { DIFFERENCES } from './twins/differences.ts'

testSeeds('same', '3-250')
testSeeds('recommended', '3-150')
testExamples('differences.ts', DIFFERENCES)
testNoise('1-50')
