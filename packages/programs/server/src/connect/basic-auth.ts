// Basic authentication for the REST API, using the settings and files of Apache Kafka's BasicAuthSecurityRestExtension.

import { createHash, timingSafeEqual } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { fileText } from '@odradek/base'
import { JAAS_PROPERTY, jaasFilePath, jaasSection, systemProperties } from '@odradek/config'
import { ConfigError, isBetweenWorkers, list, type Settings } from '@odradek/connect'
import { parseBasicCredentials } from '@odradek/http'
import type { Authenticator } from './rest-server.ts'
import { readSettings } from './worker-command.ts'

const MODULE = /^\S+\.PropertyFileLoginModule\s+\w+\s+file\s*=\s*(?:"([^"]*)"|([^\s;]+))\s*;$/

/** Returns undefined if the worker does not require authentication. */
export function createAuthenticator(worker: Settings, kafkaOptions: string | undefined): Authenticator | undefined {
  if (!list(worker['rest.extension.classes']).some((name) => name.endsWith('BasicAuthSecurityRestExtension')))
    return undefined
  const users = Object.entries(readSettings(findPasswordFile(kafkaOptions)))
  if (users.length === 0)
    throw new ConfigError('rest.extension.classes: the file of PropertyFileLoginModule has no user')
  const logins = users.map(([user, password]) => hashLogin(`${user}:${password}`))
  return (request, authorization) => {
    if (isBetweenWorkers(request)) return true
    const credentials = parseBasicCredentials(authorization)
    if (credentials === undefined) return false
    const given = hashLogin(`${credentials.username}:${credentials.password}`)
    return logins.some((login) => timingSafeEqual(login, given))
  }
}

function findPasswordFile(kafkaOptions: string | undefined): string {
  const path = jaasFilePath(systemProperties(kafkaOptions))
  if (path === undefined)
    throw new ConfigError(`rest.extension.classes: passwords need KAFKA_OPTS=-D${JAAS_PROPERTY}=FILE`)
  let text: string
  try {
    text = fileText(readFileSync(path), 'it')
  } catch (error) {
    throw new ConfigError(`${path} cannot be read: ${(error as Error).message}`, { cause: error })
  }
  const [, quoted, bare] = MODULE.exec(jaasSection(text, 'KafkaConnect') ?? '') ?? []
  const file = quoted?.replace(/\\(.)/g, '$1') ?? bare
  if (file === undefined)
    throw new ConfigError(
      `${path} needs the section KafkaConnect with one module: PropertyFileLoginModule required file="PASSWORDS";`
    )
  return file
}

function hashLogin(login: string): Buffer {
  return createHash('sha256').update(login).digest()
}
