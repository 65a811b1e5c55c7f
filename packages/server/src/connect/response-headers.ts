// `response.http.headers.config`: rules such as `add X-Frame-Options: DENY`, separated by commas; a rule with commas
// stands in quotes.
import { ConfigError, type Settings } from '@odradek/connect'

const SETTING = 'response.http.headers.config'
const ITEM = /\s*(?:"([^"]*)"|([^,]+))/g
const RULE = /^(set|add)\s+([\w!#$%&'*+.^`|~-]+)\s*:\s*([\t -~]*)$/i

/** The headers of every response. */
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
