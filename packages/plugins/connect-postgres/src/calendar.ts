// Java's legacy calendar is Julian before October 15, 1582, and PostgreSQL's is always Gregorian. A date in a record does
// not show which one it is in, so the polling source states that in a header.

import type { ConnectHeader, ConnectValue } from '@odradek/connect'

const FIRST_GREGORIAN_MS = Date.UTC(1582, 9, 15)

/** Only on the records that have an early date. */
export const JULIAN_HEADER: ConnectHeader = { name: 'odradek.calendar', schema: { type: 'STRING' }, value: 'julian' }

export const isEarlyDate = (value: ConnectValue): value is Date =>
  value instanceof Date && value.getTime() < FIRST_GREGORIAN_MS
