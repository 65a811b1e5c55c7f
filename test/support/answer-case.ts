// A request whose response is compared with that of Apache Kafka.
export type Ids = Readonly<Record<string, string>>
export type Body = Record<string, unknown>

export interface ResponseCase {
  readonly api: string
  readonly label: string
  /** Default: every version. */
  readonly versions?: readonly number[]
  readonly body: (version: number, ids: Ids) => Body
}

export const UNKNOWN_ID = 'AAAAAAAAQACAAAAAAAAAAA'

/** A list of cases, and the function that adds to it. */
export function createCases() {
  const cases: ResponseCase[] = []

  function add(api: string, label: string, body: ResponseCase['body'] | Body, versions?: readonly number[]): void {
    cases.push({ api, label, versions, body: typeof body === 'function' ? (body as ResponseCase['body']) : () => body })
  }

  return { cases, add }
}

export const since = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index)
