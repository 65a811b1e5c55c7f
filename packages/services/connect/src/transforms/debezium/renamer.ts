import { ConfigError, patternSetting, required, type Settings } from '../../settings.ts'

/**
 * Builds a rename function from a regex setting and a replacement setting. It returns undefined if a name does not
 * match.
 */
export function renamer(
  settings: Settings,
  names: { readonly regex: string; readonly replacement: string }
): (name: string) => string | undefined {
  const pattern = patternSetting(settings, names.regex)
  const replacement = required(settings, names.replacement)
  try {
    const replacer = pattern.replacer(replacement)
    return (name) => (pattern.whole.test(name) ? replacer.first(name) : undefined)
  } catch (error) {
    throw ConfigError.forSetting({ setting: names.replacement, value: replacement, problem: (error as Error).message })
  }
}
