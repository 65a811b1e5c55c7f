// The faults of table-faults.ts without the other workloads of months.sim.ts, so that a seed is cheaper.
import { errorText } from '@odradek/base'
import { sweepSeeds } from '@odradek/testkit'
import { Scenario } from './scenario.ts'
import { TABLE_FAULTS } from './table-faults.ts'

const simulation = { network: { segmentBytes: [4096, 65_536] as const } }

for (const fault of TABLE_FAULTS) {
  sweepSeeds(`every copy ends with the same keys: ${fault.name}`, { seeds: 2, simulation }, async (sim) => {
    const scenario = await Scenario.start(sim)
    await sim.complete(scenario.settle().then(() => fault(scenario))).catch((cause) => {
      throw new Error([errorText(cause), ...scenario.story].join('\n'), { cause })
    })
  })
}
