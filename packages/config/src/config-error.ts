import { OdradekError } from '@odradek/base'

/**
 * The error for a refused setting. The message contains the setting, the value (never a secret) and the allowed values.
 */
export function configInvalid(message: string): OdradekError {
  return new OdradekError('CONFIG_INVALID', message)
}

/** Settings that contradict each other. */
export class RequirementFailed extends OdradekError {
  constructor(message: string) {
    super('CONFIG_INVALID', message)
  }
}

export function invalidValue(name: string, shown: string, reason: string): OdradekError {
  return configInvalid(`Invalid value ${shown} for configuration ${name}: ${reason}`)
}

/** Runs a check that throws and returns its message, for callers that answer a client instead of failing. */
export function validationMessage(check: () => void): string | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    if (error instanceof OdradekError && error.code === 'CONFIG_INVALID') return error.message
    throw error
  }
}
