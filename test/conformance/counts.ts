// The counts by area, which scripts/generate/compatibility.ts puts into COMPATIBILITY.md.
import { disagreement, type Known, type KnownTests, type Reason } from './known.ts'
import { covers, type Verdict } from './results.ts'

/** A test belongs to the first area that matches its class. */
const AREAS: readonly (readonly [string, RegExp])[] = [
  ['Tools', /\.tools\./],
  ['Tiered storage', /Remote|TieredStore|\.tiered\.storage\.integration\.(?!Transactions)/],
  ['Quotas', /Quota/],
  ['Security', /Ssl|Sasl|Authoriz|OAuth|Gssapi|Scram|DelegationToken|Jaas/],
  ['Transactions', /Transaction|Txn|ProducerIds/],
  ['Share and streams groups', /Share|Streams/],
  ['Consumers and their groups', /Consumer|Group|Heartbeat|Offset(Commit|Delete|Fetch)/],
  ['Producing and fetching', /Produce|Fetch|Offsets?(Request|For|Test)|LogAppendTime|DeleteRecords/],
  ['Admin and settings', /Admin|Config|Reconfiguration|Dynamic|Topics|Metadata(Request)|Describe(Cluster|LogDirs)/],
  ['Cluster, replication and disks', /./]
]

export const COLUMNS = ['pass', 'wording', 'intended', 'fault', 'not applicable', 'no result'] as const
type Column = (typeof COLUMNS)[number]

const COLUMN_OF_REASON: Readonly<Record<Reason, Column>> = {
  wording: 'wording',
  intended: 'intended',
  fault: 'fault',
  insides: 'not applicable',
  harness: 'not applicable',
  'other-host': 'not applicable'
}

export interface Counts {
  readonly areas: Record<string, Record<Column, number>>
  /** Tests with another reason than a fault that have not run on Apache's brokers. They are not excused yet. */
  readonly withoutControl: number
  /** For each area, the tests that apply and have run with all their parameters and layouts. */
  readonly withAllVariants: Record<string, number>
}

export function countByArea(
  tests: readonly string[],
  results: ReadonlyMap<string, Verdict>,
  known: KnownTests
): Counts {
  const zeros = () => ({ pass: 0, wording: 0, intended: 0, fault: 0, 'not applicable': 0, 'no result': 0 })
  const areas = Object.fromEntries(AREAS.map(([name]) => [name, zeros()]))
  const withAllVariants = Object.fromEntries(AREAS.map(([name]) => [name, 0]))
  let withoutControl = 0

  for (const test of tests) {
    const line = known.get(test)
    const column = columnOfTest(results.get(test), line)
    const [area] = AREAS.filter(([, pattern]) => pattern.test(test.split('#')[0]))[0]
    areas[area][column]++
    if (column !== 'not applicable' && covers(results.get(test), 'all')) withAllVariants[area]++

    const needsControl = !['pass', 'fault', 'no result'].includes(column) && line?.reason !== 'other-host'
    if (needsControl && line?.control === 'missing') withoutControl++
  }
  return { areas, withoutControl, withAllVariants }
}

function columnOfTest(result: Verdict | undefined, line: Known | undefined): Column {
  if (result === undefined || !covers(result, 'first')) {
    return line?.reason === 'other-host' ? 'not applicable' : 'no result'
  }
  if (disagreement(result, line) !== undefined) return result.outcome === 'pass' ? 'pass' : 'fault'
  return line === undefined ? 'pass' : COLUMN_OF_REASON[line.reason]
}
