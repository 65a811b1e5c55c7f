// node test/groups/record-group-answers.ts [4.3 | 4.4]
//
// Records the responses of Apache Kafka for packages/node/broker/test/groups/group-answers.e2e.ts. Members of streams groups
// behave as in 4.4. Other groups count their epochs as in 4.3, and the messages about settings are those of 4.3.
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { playAll, RECORDED } from '../../packages/node/broker/test/group-answers/play.ts'
import { startBroker, temporaryDir } from '../support/brokers.ts'
import { kafka43ClassPath, kafka44ClassPath } from '../support/toolchains.ts'

const findRelease = (script: string): string =>
  /streams/.test(script) && !/bounds|limits|standbys/.test(script) ? '4.4' : '4.3'

for (const [release, classPath] of Object.entries({ '4.3': kafka43ClassPath, '4.4': kafka44ClassPath })) {
  if (release !== (process.argv[2] ?? release)) continue
  const dataDir = temporaryDir('group-answers')
  try {
    const transcripts = await playAll(
      (overrides) =>
        startBroker({ kind: 'apache', classPath: classPath(), dataDir, overrides, startTimeoutMs: 300_000 }),
      (script) => findRelease(script) === release
    )
    const all = { ...JSON.parse(readFileSync(RECORDED, 'utf8')), ...transcripts }
    writeFileSync(RECORDED, `${JSON.stringify(all, null, 2)}\n`)
  } finally {
    rmSync(dataDir, { recursive: true, force: true })
  }
}
