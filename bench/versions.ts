// The versions of the peers, read from what is installed.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { javaVersion, kafka44ClassPath, postgresPrograms, repositoryRoot, run } from '../test/support/toolchains.ts'

function findVersion(text: string): string {
  const version = /\d+(\.\d+)+/.exec(text)?.[0]
  if (version === undefined) throw new Error(`No version is in: ${text}`)
  return version
}

export const programVersion = (name: string, program: string, flag = '--version'): string =>
  `${name} ${findVersion(run(program, [flag]))}`

/** `folder` has the package in its node_modules. */
export function packageVersion(name: string, folder = repositoryRoot): string {
  return `\`${name}\` ${JSON.parse(readFileSync(join(folder, 'node_modules', name, 'package.json'), 'utf8')).version}`
}

export function jarVersion(name: string, folder: string, artifact: string): string {
  const [jar = ''] = globSync(`${artifact}-[0-9]*.jar`, { cwd: folder })
  return `${name} ${findVersion(jar)}`
}

export const apacheVersions = (): string[] => [
  `Java ${/\d[\d.]*/.exec(javaVersion())}`,
  jarVersion('Apache Kafka', join(kafka44ClassPath(), '..'), 'kafka-clients')
]

export const postgresVersion = (): string => programVersion('PostgreSQL', join(postgresPrograms(), 'postgres'))
