// Applies and records what programs declare about their topics (docs/internals/declarations.md). One batch changes a
// setting and its record, so no operator's change can come between the decision and its effect.
import {
  DEAD_LETTER_SETTINGS,
  type DeclarationRequest,
  type DeclarationResponse,
  type DeclarationStep,
  formatRecordedDeclarations,
  isSameSetting,
  type Obstacle,
  planDeclaration,
  RECORDED_DECLARATIONS,
  type RecordedDeclarations,
  readRecordedDeclarations,
  type TopicDeclaration
} from '@odradek/protocol'
import { CONFIG_RESOURCE_TOPIC, type TopicImage } from '../../image/metadata-image.ts'
import { type MetadataRecord, metadataRecord } from '../../records.ts'
import type { ApiError } from '../api-error.ts'
import type { ControllerState } from '../controller-state.ts'

type Changes = ReadonlyMap<string, string | null>

/** `alter` validates changes of the topic's settings, and returns their records. */
export function applyDeclaration(
  state: ControllerState,
  { topic, request }: { readonly topic: TopicImage; readonly request: DeclarationRequest },
  alter: (changes: Changes) => MetadataRecord[] | ApiError
): { readonly records: MetadataRecord[]; readonly response: DeclarationResponse } {
  const { image, deployments, now } = state
  const overrides = image.configs(CONFIG_RESOURCE_TOPIC, topic.name)
  const recorded = readRecordedDeclarations(overrides)
  const settings = new Map(recorded.settings)
  const { holder = '' } = request
  const changes = new Map<string, string | null>()
  const obstacles: Obstacle[] = []
  let [isWaiting, isContested] = [false, false]

  const steps = planDeclaration(request, { settings: describeSettings(state, overrides), recorded: recorded.settings })
  const due: DeclarationStep[] = []
  for (const step of steps) {
    const former = recorded.settings.get(step.name)?.former ?? []
    const deployment = former.length > 0 ? deployments.get(`${topic.id} ${step.name}`) : undefined
    if (request.isWithdrawn) deployment?.release(holder)
    else if (step.kind === 'recorded') isContested = deployment?.hold(holder, now) || isContested
    else if (former.some((value) => isSameSetting(value, step.value)) && deployment?.contest(request, now))
      isWaiting = true
    else due.push(step)
  }

  // Some settings are valid only together. Otherwise, one that is refused must not keep the others from applying.
  const wanted = new Map(due.flatMap((step) => (step.kind === 'change' ? [[step.name, step.value] as const] : [])))
  const areAllValid = wanted.size === 0 || Array.isArray(alter(wanted))
  for (const step of due) {
    const { name, value } = step
    if (step.kind === 'blocked') obstacles.push({ name, reason: step.reason })
    if (!('entry' in step)) continue

    const outcome = areAllValid ? [] : alter(new Map([...changes, [name, value]]))
    if ('errorCode' in outcome) {
      obstacles.push({ name, reason: 'refused', message: outcome.errorMessage })
      continue
    }
    // A refusal comes first, because neither the permission nor an operator could apply such a setting.
    if (step.kind === 'change' && request.isReadOnly) obstacles.push({ name, reason: 'denied' })
    if (request.isReadOnly) continue

    if (step.kind === 'change') changes.set(name, value)
    settings.set(name, step.entry)
    if (step.entry.former.length > 0) isContested = deployments.begin(`${topic.id} ${name}`, now).hold(holder, now)
  }

  const hasDeadLetters = recorded.hasDeadLetters || (request.hasDeadLetters === true && !request.isWithdrawn)
  const altered = changes.size > 0 ? (alter(changes) as MetadataRecord[]) : []
  isContested ||= isWaiting && !request.isEstablished
  return {
    records: [...altered, ...recordDeclarations(topic.name, { settings, hasDeadLetters }, overrides)],
    response: { changed: [...changes.keys()], obstacles, isWaiting, isContested }
  }
}

/** Returns the record for a new topic with these overrides. */
export function recordCreation(
  topic: string,
  { settings, hasDeadLetters }: TopicDeclaration,
  overrides: ReadonlyMap<string, string>
): MetadataRecord[] {
  const declared = Object.entries({ ...(hasDeadLetters && DEAD_LETTER_SETTINGS), ...settings })
  const applied = declared.filter(([name, value]) => overrides.get(name) === value)
  const entries = new Map(applied.map(([name, value]) => [name, { value, former: [] }]))
  return recordDeclarations(topic, { settings: entries, hasDeadLetters: hasDeadLetters === true }, overrides)
}

function recordDeclarations(
  resourceName: string,
  declarations: RecordedDeclarations,
  overrides: ReadonlyMap<string, string>
): MetadataRecord[] {
  const [name, value] = [RECORDED_DECLARATIONS, formatRecordedDeclarations(declarations)]
  if (value === (overrides.get(name) ?? null)) return []
  return [metadataRecord('ConfigRecord', 0, { resourceType: CONFIG_RESOURCE_TOPIC, resourceName, name, value })]
}

function describeSettings({ options, image }: ControllerState, overrides: ReadonlyMap<string, string>) {
  const described = options.configRules.describeTopic(overrides, image)
  return new Map(described.map(({ name, value }) => [name, { value, isOverride: overrides.has(name) }]))
}
