// The tables, and the names that the outbox uses in PostgreSQL and Kafka. All of them are stored formats.
import { OdradekError } from '@odradek/base'

export { MESSAGE_ID_HEADER } from '@odradek/client/internal'

export const SCHEMA_VERSION = 1
export const CHANNEL = 'odradek_outbox'

/** The SQL that creates the tables, for your migrations. It is safe to run again, and needs PostgreSQL 13 or later. */
export const schema: string = `-- The outbox and inbox of odradek/postgres, version ${SCHEMA_VERSION}
CREATE TABLE IF NOT EXISTS odradek_outbox (
  position bigint GENERATED ALWAYS AS IDENTITY,
  id uuid NOT NULL,
  created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
  topic text NOT NULL,
  queue text,
  partition integer,
  key bytea,
  value bytea,
  headers text NOT NULL,
  time_ms bigint,
  delay_ms bigint,
  batch uuid,
  is_parked boolean NOT NULL DEFAULT false,
  parked_key bytea,
  error_code text,
  error text,
  PRIMARY KEY (is_parked, position)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);
CREATE INDEX IF NOT EXISTS odradek_outbox_parked_key ON odradek_outbox (parked_key, position) WHERE parked_key IS NOT NULL;

CREATE TABLE IF NOT EXISTS odradek_relay (
  one boolean PRIMARY KEY DEFAULT true CHECK (one),
  version integer NOT NULL,
  name uuid NOT NULL DEFAULT gen_random_uuid(),
  epoch uuid,
  until timestamptz NOT NULL DEFAULT now()
);
INSERT INTO odradek_relay (version) VALUES (${SCHEMA_VERSION}) ON CONFLICT DO NOTHING;

CREATE TABLE IF NOT EXISTS odradek_inbox (
  reader text,
  id text,
  at timestamptz NOT NULL DEFAULT now(),
  result bytea,
  PRIMARY KEY (reader, id)
);
CREATE INDEX IF NOT EXISTS odradek_inbox_at ON odradek_inbox (reader, at);
`

const UNDEFINED_TABLE = '42P01'
const UNDEFINED_COLUMN = '42703'

export function schemaError(found: number | undefined, cause?: unknown): OdradekError {
  const message =
    found === undefined
      ? `The tables of odradek/postgres (version ${SCHEMA_VERSION}) are missing or incomplete. Run the SQL in store.schema as a migration, and check the search_path`
      : `The tables of odradek/postgres have version ${found}, but this release needs version ${SCHEMA_VERSION}. Use the release that created them`
  return new OdradekError('OUTBOX_SCHEMA_MISMATCH', message, { cause })
}

/** Only for the errors of statements on our own tables. An ORM reports the driver's error as the cause of its own. */
export function explainSchemaError(error: unknown): unknown {
  const { code, cause, meta } = Object(error)
  const codes = [code, cause?.code, meta?.driverAdapterError?.cause?.originalCode]
  const isMissing = codes.some((each) => each === UNDEFINED_TABLE || each === UNDEFINED_COLUMN)
  return isMissing ? schemaError(undefined, error) : error
}
