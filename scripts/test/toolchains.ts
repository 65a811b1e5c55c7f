// Tests install a toolchain on first use. The gate and the full suite install the slow ones ahead of time, while the
// unit tests run, so that a download does not count against the timeout of a test.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import * as tools from '../../test/support/toolchains.ts'
import type { Tier } from './selection.ts'

type Step = () => unknown

const python = (...files: string[]): Step[] => files.map((file) => () => tools.pythonWithClients(file))

/** The groups run in parallel, each in its own process. */
const GROUPS: Readonly<Record<string, { gate: Step[]; full: Step[] }>> = {
  java: {
    gate: [tools.quickJava43, tools.quickJava],
    full: [
      ...tools.oldClientVersions.map((version) => () => tools.oldClientsClassPath(version)),
      tools.icebergClassPath,
      tools.debeziumPlugins,
      tools.zooKeeperClassPath,
      tools.tieredClassPath,
      tools.kafka28ClassPath,
      tools.kafka21ClassPath,
      tools.mskClassPath,
      tools.flinkClassPath,
      tools.apicurioJar,
      tools.apacheTestsClassPath
    ]
  },
  python: {
    gate: python('requirements.txt'),
    full: python(
      'requirements-schema.txt',
      'requirements-zookeeper.txt',
      'file-readers.txt',
      'iceberg.txt',
      'pytest.txt',
      'kafka-python-2.0.txt'
    )
  },
  others: {
    gate: [tools.otherRuntimes],
    full: [
      tools.seaweedProgram,
      ...tools.POSTGRES_VERSIONS.map((version) => () => tools.pinnedPostgresPrograms(version)),
      tools.unsupportedNodes,
      tools.installationTools,
      tools.awsProvidersFolder,
      tools.registryClientsFolder,
      tools.confluentClientFolder,
      tools.eventSamplesFolder,
      ...['registry', 'franz', 'franzread', 'franztxn', 'sarama', 'kafkago'].map((name) => () => tools.builtGo(name))
    ]
  }
}

export async function prepareToolchains(tier: Tier): Promise<void> {
  if (tier === 'quick') return

  const groups = tier === 'custom' ? [] : Object.keys(GROUPS)
  const children = groups.map((group) =>
    spawn(process.execPath, [import.meta.filename, group, tier], { stdio: 'ignore' })
  )
  await Promise.all(children.map((child) => once(child, 'close')))

  attempt(() => {
    process.env.TEST_KAFKA_LIBS = tools.kafkaLibs()
    process.env.TEST_JAVA_FLAGS = tools.quickJava43().join('\n')
  })
}

/** A missing toolchain is reported by each test that needs it. */
function attempt(step: Step): void {
  try {
    step()
  } catch (error) {
    if (!(error instanceof tools.ToolchainMissing)) throw error
  }
}

if (import.meta.main) {
  const [group, tier] = process.argv.slice(2)
  const { gate, full } = GROUPS[group]
  for (const step of tier === 'full' ? [...gate, ...full] : gate) attempt(step)
}
