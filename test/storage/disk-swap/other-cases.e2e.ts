import { describe } from 'node:test'
import { testDiskSwap } from './scenario.ts'

// Each case mostly waits for one starting process, so two cases share the cores.
describe('a log directory moves between brokers', { concurrency: 2 }, () => {
  testDiskSwap({ first: 'apache', crash: false })
  testDiskSwap({ first: 'odradek', crash: false })
  testDiskSwap({ first: 'apache', crash: true })
})
