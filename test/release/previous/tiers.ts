// The candidates among the files of the release, chosen for a budget of about 40 CPU seconds in the gate and 120 more
// in the full suite. Only those that qualify (selection.ts) run.
export const TIERS = {
  gate: [
    'packages/client/test/{.,admin,consumer,serdes}/*.test.ts',
    'packages/client/test/{consumer/run/run,producer/result-order}.test.ts',
    'packages/rest-server/test/{lost-end,records,rights}.sim.ts',
    'packages/streams/test/{async,java-builders,thread.slow,state/*}.test.ts',
    'packages/streams/test/idle.sim.ts',
    'packages/client/test/queue/{*.test,model/*.sim}.ts'
  ],
  /** Files of the gate do not run again. */
  full: [
    'packages/client/test/**/*.test.ts',
    'packages/client/test/{closing,queue/*,share/worker/*}.sim.ts',
    'packages/kafkajs/test/{admin,consumer,errors}.test.ts',
    'packages/odradek/test/{http/*,job-commands.slow}.test.ts',
    'packages/rest-server/test/{following,returning-users}.sim.ts',
    'test/client/{*.test,edge-cases.sim}.ts',
    'test/rest/*.test.ts'
  ],
  /** These run the examples in the release's own guides. They are part of the full suite, outside that budget. */
  guides: ['test/house/guides.e2e.ts', 'test/client/guide.e2e.ts']
}
