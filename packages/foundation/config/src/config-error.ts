import { OdradekError, type ReasonOptions } from '@odradek/base'

/**
 * The error for a refused setting. The message contains the setting, the value (never a secret) and the allowed values.
 */
export function configInvalid(message: string, options?: ReasonOptions): OdradekError {
  return new OdradekError('CONFIG_INVALID', message, options)
}

/** Settings that contradict each other. */
export class RequirementFailed extends OdradekError {
  constructor(message: string) {
    super('CONFIG_INVALID', message)
  }
}

export function invalidValue(setting: string, shown: string, problem: string): OdradekError {
  return configInvalid(`Invalid value ${shown} for configuration ${setting}: ${problem}`, {
    reason: 'SETTING_INVALID',
    details: { setting, problem }
  })
}

export function missingSetting(setting: string, hint = ''): OdradekError {
  return configInvalid(`Missing required configuration "${setting}" which has no default value.${hint}`, {
    reason: 'SETTING_MISSING',
    details: { setting }
  })
}

/** Runs a check that throws and returns its message, for callers that respond to a client instead of failing. */
export function validationMessage(check: () => void): string | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    if (error instanceof OdradekError && error.code === 'CONFIG_INVALID') return error.message
    throw error
  }
}
