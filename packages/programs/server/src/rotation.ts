// The rotation of a credential that all nodes share: the certificate authority or the admin password.
//
// Invariant: nodes that are at most one step apart accept the credential that the other one uses.
import { OdradekError } from '@odradek/base'

export const ROTATION_STEPS = ['add', 'switch', 'retire'] as const
export type RotationStep = (typeof ROTATION_STEPS)[number]

export interface Credentials<T> {
  /** One credential, or the old and the new one during a rotation. */
  readonly accepted: readonly T[]
  /** The accepted credential that the node itself uses. */
  readonly active: T
}

function nextStep<T>({ accepted, active }: Credentials<T>): RotationStep {
  if (accepted.length === 1) return 'add'
  return active === accepted.at(-1) ? 'retire' : 'switch'
}

/** Repeating the latest step changes nothing. Throws for a step that is out of order. */
export function rotate<T>(credentials: Credentials<T>, step: RotationStep, create: () => T): Credentials<T> {
  const expected = nextStep(credentials)
  if (step === ROTATION_STEPS.at(ROTATION_STEPS.indexOf(expected) - 1)) return credentials
  if (step !== expected) {
    throw new OdradekError('USAGE', `The next step of the rotation is "${expected}", not "${step}"`, {
      reason: 'ROTATION_OUT_OF_ORDER',
      details: { expected }
    })
  }

  const { accepted, active } = credentials
  if (step === 'add') return { accepted: [active, create()], active }
  if (step === 'switch') return { accepted, active: accepted[accepted.length - 1] }
  return { accepted: [active], active }
}
