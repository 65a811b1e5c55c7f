// Reads the position in PostgreSQL's log from a JSON change event. Two changes of one row are in the order of their
// positions, whatever their timestamps and partitions.

interface Positioned {
  readonly rawValue: Buffer | null
}

/** `source.sequence`: the previous commit's LSN, then the change's own. */
type LogPosition = { readonly server: string; readonly commit: bigint; readonly lsn: bigint }

const positions = new WeakMap<Positioned, LogPosition | undefined>()

/** Whether `record` follows `other`. Undefined unless both are distinct streamed changes of the same server. */
export function isLaterInLog(record: Positioned, other: Positioned): boolean | undefined {
  const [a, b] = [record, other].map((each) => {
    if (!positions.has(each)) positions.set(each, parsePosition(each))
    return positions.get(each)
  })
  if (a === undefined || b === undefined || a.server !== b.server || a.lsn === b.lsn) return undefined
  return a.commit === b.commit ? a.lsn > b.lsn : a.commit > b.commit
}

function parsePosition({ rawValue }: Positioned): LogPosition | undefined {
  if (!rawValue?.includes('"sequence"')) return undefined
  try {
    const json = JSON.parse(rawValue.toString())
    const { op, source } = json.payload ?? json
    const [, commit, lsn] = /^\["(\d+)","(\d+)"\]$/.exec(source.sequence) ?? []
    if (lsn === undefined || op === 'r') return undefined
    return { server: String(source.name), commit: BigInt(commit), lsn: BigInt(lsn) }
  } catch {
    // The value is not a JSON envelope.
    return undefined
  }
}
