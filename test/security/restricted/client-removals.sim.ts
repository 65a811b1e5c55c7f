// The removals that are cheap enough for the gate. other-removals.sim.ts has the rest.
import { CHEAP_PROGRAMS, testRemovals } from './removals.ts'

for (const program of CHEAP_PROGRAMS) testRemovals(program)
