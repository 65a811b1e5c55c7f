// Checks the connectors of a Connect worker, from their statuses.

import { BRIEFLY } from '../briefly.ts'
import { counted, createFinding, type Finding } from '../checkup/finding.ts'
import type { Clients } from '../cluster/clients.ts'
import { Worker } from './worker.ts'

interface Status {
  readonly state: string
  /** Without a failure, it describes what the task omits. */
  readonly trace?: string
}

type Statuses = Record<string, { readonly status: { readonly connector: Status; readonly tasks: readonly Status[] } }>

export async function connectorFindings({ connectUrl, world }: Clients): Promise<Finding[]> {
  if (connectUrl === undefined) return []

  const worker = new Worker(connectUrl, world, BRIEFLY.timeoutMs)
  const connectors = Object.entries((await worker.call('GET', '/connectors?expand=status')) as Statuses)
    .map(([name, { status }]) => ({ name, statuses: [status.connector, ...status.tasks] }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const failed = connectors.filter(({ statuses }) => statuses.some(({ state }) => state === 'FAILED'))
  const omissions = connectors.flatMap(({ name, statuses }) =>
    statuses
      .flatMap(({ state, trace }) => (state === 'FAILED' || !trace ? [] : trace.split('\n')))
      .map((line) => `${name}: ${line}`)
  )

  return [
    ...createFinding(
      'connectors-failed',
      'error',
      failed.map(({ name }) => name),
      () => ({
        what: `${counted(failed.length, 'connector or its', 'connectors or their')} tasks failed`,
        advice: "The connector's status shows the error. Remove its cause, and restart the connector."
      })
    ),
    ...createFinding('connectors-omit-data', 'warning', omissions, () => ({
      what: 'Running sources omit data that their settings select',
      advice: "Include or exclude each table or column. The connector's status lists all of them."
    }))
  ]
}
