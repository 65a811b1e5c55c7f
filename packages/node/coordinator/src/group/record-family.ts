// The records of one kind of group in `__consumer_offsets`. Each record contains one part of the group (its epoch, a
// member, an assignment). Its key is the group id, with the member id for records of a member.
import { decodeVersioned, encodeRecordKey, encodeVersioned, type MessageCodec } from '@odradek/protocol'

/** `of` is the member id or the regular expression, and is empty for records of the whole group. */
export type FamilyRecord<Kind extends string, Values> = {
  [P in keyof Values]: {
    readonly kind: Kind
    readonly part: P
    readonly groupId: string
    readonly of: string
    readonly value: Values[P] | null
  }
}[keyof Values]

export interface Shape<Key, Value> {
  readonly key: MessageCodec<Key>
  readonly value: MessageCodec<Value>
  keyOf(groupId: string, of: string): Key
  ofKey(key: Key): string
}

export const ofGroup = <K, V>(key: MessageCodec<K>, value: MessageCodec<V>): Shape<K, V> => ({
  key,
  value,
  keyOf: (groupId) => ({ groupId }) as K,
  ofKey: () => ''
})

export const ofMember = <K extends { memberId: string }, V>(
  key: MessageCodec<K>,
  value: MessageCodec<V>
): Shape<K, V> => ({
  key,
  value,
  keyOf: (groupId, memberId) => ({ groupId, memberId }) as unknown as K,
  ofKey: ({ memberId }) => memberId
})

interface RecordFamily<Kind extends string, Values> {
  record<P extends keyof Values>(
    part: P,
    groupId: string,
    of: string,
    value: Values[P] | null
  ): FamilyRecord<Kind, Values>
  encode(record: FamilyRecord<Kind, Values>): { key: Buffer; value: Buffer | null }
  /** Undefined when the type belongs to no record of the family. `body` is the key without its type. */
  decode(type: number, body: Buffer, value: Buffer | null): FamilyRecord<Kind, Values> | undefined
}

export function recordFamily<Kind extends string, Values>(
  kind: Kind,
  shapes: { readonly [P in keyof Values]: unknown }
): RecordFamily<Kind, Values> {
  const partShape = (part: keyof Values) => shapes[part] as Shape<{ groupId: string }, Values[keyof Values]>
  const parts = new Map((Object.keys(shapes) as (keyof Values)[]).map((part) => [partShape(part).key.apiKey, part]))
  const record = <P extends keyof Values>(part: P, groupId: string, of: string, value: Values[P] | null) =>
    ({ kind, part, groupId, of, value }) as FamilyRecord<Kind, Values>
  return {
    record,
    encode({ part, groupId, of, value }) {
      const shape = partShape(part)
      return {
        key: encodeRecordKey(shape.key, shape.keyOf(groupId, of)),
        value: value === null ? null : encodeVersioned(shape.value as MessageCodec<unknown>, value, 0)
      }
    },
    decode(type, body, value) {
      const part = parts.get(type)
      if (part === undefined) return undefined
      const shape = partShape(part)
      const key = shape.key.decode(body, 0)
      return record(
        part,
        key.groupId,
        shape.ofKey(key),
        value === null ? null : decodeVersioned(shape.value, value).value
      )
    }
  }
}
