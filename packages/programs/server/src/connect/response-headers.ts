// Parses `response.http.headers.config`: comma-separated rules such as `add X-Frame-Options: DENY`. A rule that
// contains commas must be quoted.
import { ConfigError, type Settings } from '@odradek/connect'

const SETTING = 'response.http.headers.config'
const ITEM = /\s*(?:"([^"]*)"|([^,]+))/g
const RULE = /^(set|add)\s+([\w!#$%&'*+.^`|~-]+)\s*:\s*([\t -~]*)$/i

/** Returns the headers to add to every response. */
export function responseHeaders(worker: Settings): Map<string, string[]> {
  const headers = new Map<string, string[]>()
  for (const [, quoted, bare] of (worker[SETTING] ?? '').trim().matchAll(ITEM)) {
    const rule = (quoted ?? bare).trim()
    const [, action, name, value] = RULE.exec(rule) ?? []
    if (action === undefined)
      throw ConfigError.forSetting({
        setting: SETTING,
        value: rule,
        problem: 'a rule is "set NAME: VALUE" or "add NAME: VALUE"'
      })
    const before = action.toLowerCase() === 'add' ? (headers.get(name.toLowerCase()) ?? []) : []
    headers.set(name.toLowerCase(), [...before, value])
  }
  return headers
}
