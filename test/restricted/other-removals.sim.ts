import { CHEAP_PROGRAMS, testRemovals } from './removals.ts'
import { PROGRAMS } from './trial.ts'

for (const program of PROGRAMS.filter((each) => !CHEAP_PROGRAMS.includes(each))) testRemovals(program)
