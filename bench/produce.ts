// node bench/produce.ts FOLDER… [--sync] [--slow-disk] [--tls] [--rounds 6] [--requests 15000]
//
// Compares built packages or checkouts under produce requests of 16 KB, while another client sends single records.
// They take the load in turn, and the ratios refer to the first folder. Pass one folder twice to see the noise.
// `--sync` acknowledges after a sync, and `--slow-disk` adds the delays of warm/slow-disk.c.
import { execFileSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { show, withSpread } from './report.ts'
import { createReadyTopic, median, residentMegabytes } from './support.ts'
import { brokerPass } from './warm/loads.ts'
import { cpu, p99, rate } from './warm/report.ts'
import { type RawLoad, REQUESTS_OF_16_KB } from './warm/rows.ts'
import type { Sample } from './warm/sample.ts'
import { startSingle, type Target } from './warm/target.ts'
import { BYSTANDER_TOPIC, Tools } from './warm/tools.ts'

const WARM_ROUNDS = 2

const { values, positionals: folders } = parseArgs({
  options: {
    sync: { type: 'boolean' },
    'slow-disk': { type: 'boolean' },
    tls: { type: 'boolean' },
    rounds: { type: 'string', default: '6' },
    requests: { type: 'string', default: String(REQUESTS_OF_16_KB.requests) }
  },
  allowPositionals: true
})
if (folders.length === 0) throw new Error('Pass the folders to compare')
const load: RawLoad = { ...REQUESTS_OF_16_KB, kind: 'bystander', isTls: values.tls, requests: Number(values.requests) }

await using running = new AsyncDisposableStack()
const tools = running.use(new Tools())
const env: Record<string, string> = {}
if (values['slow-disk']) {
  env.LD_PRELOAD = tools.path('slow-disk.so')
  execFileSync('cc', ['-O2', '-shared', '-fPIC', '-o', env.LD_PRELOAD, join(import.meta.dirname, 'warm/slow-disk.c')])
}
const overrides = { 'log.segment.delete.delay.ms': '50', ...(values.sync && { 'odradek.durability': 'sync' }) }

const parties: { folder: string; target: Target; samples: Sample[] }[] = []
for (const folder of folders) {
  const options = { kind: 'odradek', builtPackage: resolve(folder), overrides, env } as const
  const target = running.use(await startSingle(options, tools.keyStore))
  await createReadyTopic(target, BYSTANDER_TOPIC, 1)
  parties.push({ folder, target, samples: [] })
}

for (let round = -WARM_ROUNDS; round < Number(values.rounds); round++) {
  for (const { target, samples } of round % 2 === 0 ? parties : parties.toReversed()) {
    const pass = await brokerPass(tools, target, [load])
    if (round >= 0) samples.push(...pass.values())
  }
}

console.log("| folder | CPU µs each | per second | another client's p99, ms | its requests | resident MB |")
console.log('| --- | --- | --- | --- | --- | --- |')
for (const { folder, target, samples } of parties) {
  const figures = [cpu(1e6), rate, p99].map((figure) => {
    const ratio = median(figure(samples)) / median(figure(parties[0].samples))
    return `${withSpread(figure(samples))}, ${ratio.toFixed(2)}×`
  })
  const waitCount = samples.flatMap(({ waitsMs }) => waitsMs ?? []).length
  console.log(`| ${[folder, ...figures, waitCount, show(residentMegabytes(target.nodes[0].pid))].join(' | ')} |`)
}
