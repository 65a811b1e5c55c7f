// The candidates among the files of the release, chosen for a budget of about 40 CPU seconds in the gate and 120 more
// in the full suite. Only those that qualify (selection.ts) run.
export const TIERS = {
  gate: [
    'packages/client/test/{.,admin,consumer,serdes}/*.test.ts',
    'packages/client/test/{consumer/run/run,producer/result-order}.test.ts',
    'packages/rest-server/test/{lost-end,records,rights}.sim.ts',
    'packages/streams/test/{async,java-builders,thread,state/*}.test.ts',
    'packages/streams/test/idle.sim.ts',
    'test/queue/{*.test,life/*.sim}.ts'
  ],
  /** Files of the gate do not run again. */
  full: [
    'packages/{client,kafkajs}/test/**/*.test.ts',
    'packages/odradek/test/{http/*,job-commands.slow}.test.ts',
    'packages/rest-server/test/following.sim.ts',
    'test/client/{*.test,closing.sim,surprises.sim,consumer/share-worker.sim}.ts',
    'test/queue/*.sim.ts',
    'test/rest/*.test.ts'
  ]
}
