// The service's metrics in the Prometheus text format. They need no login, so no label identifies a caller or a topic.

export class Metrics {
  activeRequests = 0
  openStreams = 0
  receivedBytes = 0
  readonly #responses = new Map<string, { count: number; seconds: number }>()

  /** `route` is the method and the path pattern. */
  countResponse(route: string, status: number, durationMs: number): void {
    const labels = `{route="${route}",status="${status}"}`
    const totals = this.#responses.get(labels) ?? { count: 0, seconds: 0 }
    totals.count++
    totals.seconds += durationMs / 1000
    this.#responses.set(labels, totals)
  }

  print(bufferedBytes: number): string {
    const responses = [...this.#responses]
    const counts = responses.map(([labels, { count }]) => `${labels} ${count}`)
    const times = responses.map(([labels, { seconds }]) => `${labels} ${seconds}`)
    return [
      printFamily('requests_total', 'Responses by route and status.', counts),
      printFamily('request_seconds_total', 'Time until the response began.', times),
      printFamily('received_bytes_total', 'Bytes of request bodies.', [` ${this.receivedBytes}`]),
      printFamily('active_requests', 'Requests in progress, except event streams.', [` ${this.activeRequests}`]),
      printFamily('open_streams', 'Streamed responses to readers.', [` ${this.openStreams}`]),
      printFamily('buffered_request_bytes', 'Bytes of request bodies in memory.', [` ${bufferedBytes}`])
    ].join('')
  }
}

function printFamily(suffix: string, help: string, samples: readonly string[]): string {
  const name = `odradek_http_${suffix}`
  const type = name.endsWith('_total') ? 'counter' : 'gauge'
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${samples.map((sample) => `${name}${sample}\n`).join('')}`
}
