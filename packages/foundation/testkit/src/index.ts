export { type Check, eventually } from './eventually.ts'
export { parseExact, toInt64 } from './goldens/exact-json.ts'
export { Goldens, goldensFolder, openGoldens } from './goldens/goldens.ts'
export { readTar, type TarEntry, writeTree } from './goldens/tar.ts'
export { watchOpenFiles } from './open-files.ts'
export { serialDisk } from './serial-disk.ts'
export { type DiskCalls, failEachDiskCall } from './simulation/disk-calls.ts'
export {
  drawFaultPlan,
  type FaultKind,
  type FaultPlanOptions,
  type PlannedFault,
  scheduleFaults
} from './simulation/fault-plan.ts'
export { assertDeterministic, type SimulationResult, simulate } from './simulation/simulate.ts'
export { parseSeeds, type SweepOptions, sweepSeeds, testSeeds } from './simulation/sweep.ts'
