// Reads credentials from the JAAS file in KAFKA_OPTS: -Djava.security.auth.login.config=FILE.
import { expandJaasFile, JAAS_PROPERTY, jaasFilePath, jaasSection, systemProperties } from '@odradek/config'
import { readInput, ToolError, type ToolIo } from './tool-io.ts'

const SECTION = 'KafkaClient'

/** Adds the file's credentials to a client that uses SASL and has no sasl.jaas.config. */
export function withJaasFile(settings: ReadonlyMap<string, string>, io: ToolIo): ReadonlyMap<string, string> {
  if (
    settings.has('sasl.jaas.config') ||
    settings.get('security.protocol')?.trim().toUpperCase().startsWith('SASL') !== true
  )
    return settings
  const path = jaasFilePath(systemProperties((io.env ?? process.env).KAFKA_OPTS))
  if (path === undefined) return settings
  const section = jaasSection(expandJaasFile(readInput(path, io), io.env ?? process.env), SECTION)
  if (section === undefined) {
    const message = `Could not find a '${SECTION}' entry in the JAAS configuration. System property '${JAAS_PROPERTY}' is ${path}`
    throw new ToolError(message)
  }
  return new Map([...settings, ['sasl.jaas.config', section]])
}
