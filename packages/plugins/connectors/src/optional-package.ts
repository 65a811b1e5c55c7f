// Libraries that only some connectors need are optional peer dependencies, so that users of the broker or the client
// neither install nor load them.

import { ConfigError, type SettingsOrigin } from '@odradek/connect'

interface OptionalPackage {
  readonly name: string
  readonly neededBy: string
}

export const PG: OptionalPackage = { name: 'pg', neededBy: 'A PostgreSQL connector' }
export const PARQUET_WRITER: OptionalPackage = { name: 'hyparquet-writer', neededBy: 'Writing Parquet' }
export const PARQUET_READER: OptionalPackage = { name: 'hyparquet', neededBy: 'An Iceberg table' }
export const AWS_PROVIDERS: OptionalPackage = {
  name: '@aws-sdk/credential-providers',
  neededBy: 'An S3 sink with a role or without keys'
}

const missing = ({ name, neededBy }: OptionalPackage, cause: unknown): ConfigError =>
  new ConfigError(
    `${neededBy} needs the package ${name}: run "npm install ${name}" where odradek is installed, and start again`,
    { cause }
  )

/**
 * Rejects a new connector if the package is missing. A stored connector fails in its tasks instead, so that the
 * worker's other connectors still run.
 */
export function checkInstalled(wanted: OptionalPackage, { isStored }: SettingsOrigin = {}): void {
  try {
    if (!isStored) import.meta.resolve(wanted.name)
  } catch (error) {
    if ((error as { code?: string }).code === 'ERR_MODULE_NOT_FOUND') throw missing(wanted, error)
  }
}

export async function importOptional<Module>(wanted: OptionalPackage): Promise<Module> {
  try {
    return await import(wanted.name)
  } catch (error) {
    throw (error as { code?: string }).code === 'ERR_MODULE_NOT_FOUND' ? missing(wanted, error) : error
  }
}
