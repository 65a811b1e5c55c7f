// The seeded scenarios that twins.e2e.ts leaves out, and those of the release before the latest.
import { releases } from './releases.ts'
import { testAgainstRelease, testDifferenceReleases, testNoise } from './twins/check.ts'

const [older, latest] = releases.slice(-2).map(({ commit }) => commit)

testAgainstRelease({ commit: latest, seeds: '13-300', checksExamples: true })
testAgainstRelease({ commit: older, seeds: '1-100', checksExamples: true })
testDifferenceReleases([older, latest])
testNoise({ commit: latest, seeds: '1-50' })
