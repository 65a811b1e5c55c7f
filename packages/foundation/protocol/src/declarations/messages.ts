// The contents of the tagged field DECLARATION, and the stored form of a topic's declarations. All of them are JSON.
import { ExtensionTag, extensionField, readExtension } from '../extensions.ts'
import type { Obstacle, RecordedSetting, TopicDeclaration } from './plan.ts'

type Extensible = Parameters<typeof readExtension>[0]

export interface DeclarationRequest extends TopicDeclaration {
  /** A random id of the client's declaration, with which the controller knows that it is still in use. */
  readonly holder?: string | undefined
  /** The client has got past its first declaration without waiting. If its values are replaced, it is an old instance. */
  readonly isEstablished?: boolean | undefined
  /** The client no longer declares these settings. */
  readonly isWithdrawn?: boolean | undefined
  /** Set by a broker for a user without AlterConfigs. */
  readonly isReadOnly?: boolean | undefined
}

export interface DeclarationResponse {
  /** The settings that have changed. */
  readonly changed: readonly string[]
  readonly obstacles: readonly Obstacle[]
  /** A setting waits until the instances that declare a newer value have stopped. */
  readonly isWaiting: boolean
  /** The client must repeat the request within DECLARATION_TIMES.contestedMs. */
  readonly isContested: boolean
}

export const DECLARATION_TIMES = {
  /** How often a client repeats a declaration, normally and during a deployment. */
  repeatMs: 300_000,
  contestedMs: 10_000,
  /** How long a declaration counts as in use after a client that has not withdrawn it was last heard. */
  holdMs: 45_000,
  /** How long a deployment lasts after a change, and after each request of an old instance. */
  deploymentMs: 900_000
} as const

const SETTINGS_MAX = 100
const TEXT_LENGTH_MAX = 32_767
const HOLDER_LENGTH_MAX = 64

export function declarationField(content: DeclarationRequest | DeclarationResponse) {
  return extensionField(ExtensionTag.DECLARATION, Buffer.from(JSON.stringify(content)))
}

/** Undefined if the field is missing or malformed. */
export function readDeclarationRequest(message: Extensible): DeclarationRequest | undefined {
  const request = parseObject(readExtension(message, ExtensionTag.DECLARATION)?.toString())
  const { settings, holder = '' } = request ?? {}
  if (!isObject(settings) || typeof holder !== 'string' || holder.length > HOLDER_LENGTH_MAX) return undefined

  const values = Object.values(settings)
  return values.length <= SETTINGS_MAX && values.every(isValue) ? (request as unknown as DeclarationRequest) : undefined
}

export function readDeclarationResponse(message: Extensible): DeclarationResponse | undefined {
  return parseObject(readExtension(message, ExtensionTag.DECLARATION)?.toString()) as DeclarationResponse | undefined
}

/**
 * The name of the ConfigRecord with a topic's declarations. It is not a defined setting, so no request can set it, and
 * earlier releases ignore it. DescribeConfigs returns it only when asked for it by name.
 */
export const RECORDED_DECLARATIONS = 'odradek.declarations'

export interface RecordedDeclarations {
  readonly settings: ReadonlyMap<string, RecordedSetting>
  readonly hasDeadLetters: boolean
}

/** Skips whatever is malformed. The overrides of such settings then count as an operator's. */
export function readRecordedDeclarations(overrides: ReadonlyMap<string, string>): RecordedDeclarations {
  const { settings, deadLetters } = parseObject(overrides.get(RECORDED_DECLARATIONS)) ?? {}
  const entries = Object.entries(isObject(settings) ? settings : {}).flatMap(([name, values]) => {
    if (!Array.isArray(values) || values.length === 0 || !values.every(isValue)) return []
    const [value, ...former] = values
    return [[name, { value, former }] as const]
  })
  return { settings: new Map(entries), hasDeadLetters: deadLetters === true }
}

/** Returns null if there is nothing to record. Former values, and then all values, give way to the size limit. */
export function formatRecordedDeclarations({ settings, hasDeadLetters }: RecordedDeclarations): string | null {
  if (settings.size === 0 && !hasDeadLetters) return null

  const format = (valuesMax: number): string => {
    const entries = Array.from(settings, ([name, { value, former }]) => [name, [value, ...former].slice(0, valuesMax)])
    return JSON.stringify({ settings: Object.fromEntries(entries), deadLetters: hasDeadLetters || undefined })
  }
  return [Infinity, 1, 0].map(format).find((text) => Buffer.byteLength(text) <= TEXT_LENGTH_MAX) ?? null
}

export function parseObject(text: string | undefined): Record<string, unknown> | undefined {
  if (text === undefined) return undefined
  try {
    const parsed: unknown = JSON.parse(text)
    return isObject(parsed) ? parsed : undefined
  } catch {
    return undefined
  }
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isValue(value: unknown): value is string | null {
  return value === null || (typeof value === 'string' && value.length <= TEXT_LENGTH_MAX)
}
