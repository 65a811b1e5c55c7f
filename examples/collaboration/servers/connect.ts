// A worker of Kafka Connect, which is controlled through its REST interface.
import { spawn } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { messages } from '../messages.ts'
import { repositoryRoot, serve } from './local-server.ts'

export type ConnectWorker = Awaited<ReturnType<typeof startConnect>>

export async function startConnect(brokers: string, signal: AbortSignal) {
  const properties = `
    bootstrap.servers=${brokers}
    listeners=http://127.0.0.1:0
    key.converter=org.apache.kafka.connect.storage.StringConverter
    value.converter=org.apache.kafka.connect.json.JsonConverter
    value.converter.schemas.enable=false
    offset.storage.file.filename=offsets
    offset.flush.interval.ms=300`
  const server = await serve(/listens on http:\/\/127\.0\.0\.1:(\d+)\s/, async (cwd) => {
    await writeFile(join(cwd, 'worker.properties'), properties)
    return spawn(
      process.execPath,
      [join(repositoryRoot, 'packages/programs/cli/bin/connect-standalone.mjs'), 'worker.properties'],
      { cwd, signal }
    )
  })
  const url = `${server.url}/connectors`
  return {
    ...server,
    /** Creates a stopped sink whose consumer group has the same name. */
    add: async (name: string, settings: Record<string, string>) => {
      const config = {
        ...settings,
        topics: messages.name,
        'consumer.override.group.id': name,
        'errors.tolerance': 'all'
      }
      await requestJson('POST', url, { name, config, initial_state: 'STOPPED' })
      return {
        start: () => requestJson<void>('PUT', `${url}/${name}/resume`),
        stop: () => requestJson<void>('PUT', `${url}/${name}/stop`)
      }
    }
  }
}

export async function requestJson<T>(
  method: 'GET' | 'POST' | 'PUT' | 'DELETE',
  url: string,
  body?: object
): Promise<T> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, {
    method,
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(90_000)
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`${method} ${url} failed with ${response.status}: ${text.slice(0, 300)}`)
  return JSON.parse(text || 'null')
}
