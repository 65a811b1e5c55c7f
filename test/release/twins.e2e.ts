// The first seeded scenarios, with the latest release and with the current sources.
import { releases } from './releases.ts'
import { testAgainstRelease } from './twins/check.ts'

testAgainstRelease({ commit: releases[releases.length - 1].commit, seeds: '1-12' })
