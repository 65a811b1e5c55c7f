// The behaviours that `match.confluent` selects, where the default deliberately differs from Confluent's registry 8.3.1.
// Only this file interprets that setting.

export function registryTraits(matchConfluent: boolean) {
  return {
    /** A registration matches its schema as it was given first, and a version number asks for a new version. */
    prefersGivenSchema: matchConfluent,
    /** Empty metadata differs from none. */
    distinguishesEmptyMetadata: matchConfluent,
    /** A lookup that finds nothing compares metadata and rules again, more leniently. */
    matchesAttributesLeniently: matchConfluent,
    /** A stored schema in another order does not match a normalized request. */
    normalizesOnlyRequest: matchConfluent,
    /** Schemas are stored in Confluent's text, and a lookup tries the exact text before ours. */
    storesConfluentText: matchConfluent,
    /** A read of a subject in the default context also tries the other contexts. */
    searchesOtherContexts: matchConfluent,
    /** Responses have `deleted` and `subject` where Confluent's have them, and an unknown GUID has no ids instead of an error. */
    hasConfluentResponses: matchConfluent,
    /** The nearest config or mode applies as a whole, and each scope reports only its own. */
    usesNearestScope: matchConfluent,
    /** A null in an update of a config removes that field. */
    clearsNullConfigFields: matchConfluent,
    /** Reading `latest` never finds a deleted version, and deleting it does. */
    skipsDeletedLatest: matchConfluent,
    /** Avro schemas are equal whatever the order of their properties. */
    ignoresAvroPropertyOrder: matchConfluent,
    /** JSON Schema drafts before 2019-09 ignore the keywords beside a `$ref`, and `properties` implies an object. */
    hasConfluentJsonRules: matchConfluent,
    /** A Protobuf reader does not find the writer's messages in its imports. */
    ignoresImportedMessages: matchConfluent,
    /** A serialized Protobuf descriptor has Confluent's bytes. */
    hasConfluentDescriptors: matchConfluent
  } as const
}

export type RegistryTraits = ReturnType<typeof registryTraits>
