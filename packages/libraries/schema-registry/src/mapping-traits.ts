// The behaviours of Confluent's REST proxy 8.3.1 that `MappingOptions.matchConfluent` selects. Several discard data.
// Only this file interprets that option.

export function mappingTraits(matchConfluent: boolean) {
  return {
    /** The properties of the input keep their order, and Avro maps are written in Java's. */
    keepsInputOrder: matchConfluent,
    /** Avro input names the branch of each union, and a union at the top level is printed without its name. */
    namesUnionBranches: matchConfluent,
    /** A scalar is converted as in Java, even if that loses digits or characters. */
    coercesScalars: matchConfluent,
    /** An Avro float, and a number in a Protobuf Struct, are printed as Java prints a double. */
    printsFloatsAsDoubles: matchConfluent,
    /** A field that the Avro schema lacks is ignored. */
    dropsUnknownFields: matchConfluent,
    /** A missing Avro field is an error, even if it has a default. */
    ignoresFieldDefaults: matchConfluent,
    /** A Protobuf Struct or Value is read as by Java's parser. */
    readsFreeFormAsJava: matchConfluent,
    /** The defaults of proto2's optional fields are printed. */
    printsProto2Defaults: matchConfluent,
    /** A JSON Schema value is rewritten with its defaults, which are not checked, and is read without a check. */
    rewritesJsonValues: matchConfluent
  } as const
}

export type MappingTraits = ReturnType<typeof mappingTraits>
