import { CLIENT_PROGRAMS } from './applications.ts'
import { testRemovals } from './removals.ts'

for (const program of CLIENT_PROGRAMS) testRemovals(program)
