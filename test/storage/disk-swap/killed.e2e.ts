// The case that the gate runs: Odradek and Kafka 4.4 each recover the other's log directory after kill -9.
import { testDiskSwap } from './scenario.ts'

testDiskSwap({ first: 'odradek', crash: true })
