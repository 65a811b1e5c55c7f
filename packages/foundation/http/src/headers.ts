export interface HasHeaders {
  /** By lowercase name. */
  readonly headers: Readonly<Record<string, unknown>>
}

export function readHeader({ headers }: HasHeaders, name: string): string | undefined {
  const value = headers[name]
  return typeof value === 'string' ? value : undefined
}
