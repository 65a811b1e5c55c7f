// The behaviours of Confluent's REST proxy 8.3.1 that `match.confluent` selects. The JSON mappings of schemas have their
// own traits, and get the setting itself.
import { EXACT_STYLE, JACKSON_STYLE } from '../json/values.ts'

export function proxyTraits(matchConfluent: boolean) {
  return {
    style: matchConfluent ? JACKSON_STYLE : EXACT_STYLE,
    /** The v2 routes reject an Accept header of another type, and a read without a format asks for binary. */
    checksAcceptHeader: matchConfluent,
    /** Errors have Confluent's codes and statuses. */
    hasConfluentErrors: matchConfluent,
    /** Responses have `authorized_operations`, a null rack and the size -1 for null, and records have no headers. */
    hasConfluentFields: matchConfluent,
    /** A v2 request has Confluent's limit on its records. */
    limitsBatches: matchConfluent,
    /** A v3 request without a record succeeds. */
    acceptsEmptyStream: matchConfluent,
    /** A consumer without a subscription lists no topics. */
    hidesManualAssignment: matchConfluent,
    /** A lone surrogate is replaced, and only the first value of stored JSON is read. */
    repairsText: matchConfluent,
    /** A null is encoded as JSON if its JSON Schema allows it. */
    encodesJsonNull: matchConfluent
  } as const
}

export type ProxyTraits = ReturnType<typeof proxyTraits>
