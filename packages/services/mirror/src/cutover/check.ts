// The cut-over check: read the evidence, then decide. It writes nothing to either cluster. If a read fails, the attempt
// reports EVIDENCE_UNREADABLE, so the decision only ever sees complete evidence.

import { KafkaError } from '@odradek/client'
import { ConfigError, type Settings, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'
import { ClusterPair, checkPair } from '../pair.ts'
import { findUnportableSettings } from '../warnings.ts'
import { decideCutover } from './decide.ts'
import { createFinding, FINDING_CODES, type Finding } from './findings.ts'
import { readEvidence } from './read-evidence.ts'

const RETRY_MS = 2000
const ACCEPTABLE_CODES = FINDING_CODES.filter((code) => code !== 'EVIDENCE_UNREADABLE')

export interface CutoverOptions {
  /** The source's name in `clusters`, if `source.cluster.alias` differs from it. */
  readonly source?: string | undefined
  /** The whole properties file, and the flow's clusters as the file names them. */
  readonly file?: { readonly properties: Settings; readonly source: string; readonly target: string } | undefined
  /** Findings to treat as warnings: `CODE`, or `CODE:NAME` for one topic, group or subject. */
  readonly accepted?: readonly string[] | undefined
  /** Default `_schemas`. */
  readonly schemasTopic?: string | undefined
  /** Repeats the check until it passes, for at most this long. */
  readonly waitMs?: number | undefined
  /** Stops waiting after the current attempt. */
  readonly signal?: AbortSignal | undefined
}

export interface CutoverReport {
  readonly flow: string
  readonly isReady: boolean
  readonly findings: readonly Finding[]
}

/** Reports whether the applications of a flow can move to its target cluster now. */
export async function checkCutover(
  world: World,
  settings: Settings,
  options: CutoverOptions = {}
): Promise<CutoverReport> {
  const { accepted = [], waitMs = 0, signal } = options
  checkPair(settings)
  const invalid = accepted.find((entry) => !ACCEPTABLE_CODES.includes(entry.split(':')[0]))
  if (invalid !== undefined)
    throw new ConfigError(`Cannot accept ${invalid}. Use one of ${ACCEPTABLE_CODES.join(', ')}`)

  const deadlineMs = world.clock.monotonicMs() + waitMs
  for (;;) {
    const report = await checkOnce(world, settings, options)
    if (report.isReady || world.clock.monotonicMs() >= deadlineMs) return report
    await sleep(world, RETRY_MS, signal)
    if (signal?.aborted) return report
  }
}

async function checkOnce(world: World, settings: Settings, options: CutoverOptions): Promise<CutoverReport> {
  const pair = new ClusterPair(world, { 'admin.timeout.ms': '15000', ...settings })
  const flow = `${pair.source}->${pair.target}`
  try {
    const findings = decideCutover(await readEvidence(world, pair, options), options.accepted)
    for (const fields of options.file ? findUnportableSettings(options.file.properties, options.file) : [])
      findings.push(createFinding('SETTING_NOT_PORTABLE', fields, 'warning'))
    return { flow, isReady: findings.every(({ severity }) => severity !== 'blocker'), findings }
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    return { flow, isReady: false, findings: [createFinding('EVIDENCE_UNREADABLE', { reason: error.message })] }
  } finally {
    await pair.close()
  }
}
