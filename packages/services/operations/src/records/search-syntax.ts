// The syntax of a record search. The browser also uses this file.

/** A name in brackets may contain spaces and operators. */
const PATH = String.raw`(?:key|value|\$)(?=[.[])(?:[^\s=!<>~[]|\[[^\]]*\])+`
const FIELD = String.raw`(key|value|partition|offset|timestamp|headers?\.[^\s=!<>~]+|${PATH})`
const OPERATOR = '(==|=|!=|<=|>=|<|>|~|!~)'
export const CONDITION = new RegExp(`^${FIELD}\\s*${OPERATOR}\\s*(.*)$`, 's')
/** `=>` and `<>` would otherwise be read as `=` and `<` with a strange value. */
export const WRONG_OPERATOR = new RegExp(`^${FIELD}\\s*(?!${OPERATOR}\\s)([=!<>~]+)\\s`)
/** The first alternatives skip a quoted value or name, so that an `and` inside it is not treated as an operator. */
const LOGICAL_OPERATOR = /[=<>~]\s*"[^"]*"|[=<>~]\s*'[^']*'|\["[^"]*"\]|\['[^']*'\]|\s(and|or|&&|\|\|)\s/gi
const TIME_WITHOUT_ZONE = /^(["']?)\s*(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d[\d:.]*))?\s*\1$/

/** Splits a search into alternatives, each a list of conditions: `and` binds more tightly than `or`. */
export function parseAlternatives(search: string): string[][] {
  const choices: string[][] = [[]]
  let start = 0
  for (const { 0: whole, 1: joint, index } of search.matchAll(LOGICAL_OPERATOR)) {
    if (joint === undefined) continue
    choices.at(-1)?.push(search.slice(start, index).trim())
    if (/or|\|/i.test(joint)) choices.push([])
    start = index + whole.length
  }
  choices.at(-1)?.push(search.slice(start).trim())
  return choices
}

/** Appends a zone to each time that `timestamp` is compared with, unless it has one. Other searches stay unchanged. */
export function addTimeZones(search: string, findZone: (time: string) => string): string {
  if (!CONDITION.test(search.trim())) return search

  const addZone = (condition: string): string => {
    const [, field, operator, given = ''] = CONDITION.exec(condition) ?? []
    const [, , day, time = '00:00'] = TIME_WITHOUT_ZONE.exec(given) ?? []
    if (field !== 'timestamp' || day === undefined) return condition
    return `timestamp ${operator} ${day} ${time}${findZone(`${day}T${time}`)}`
  }
  const join = (choices: string[][]): string => choices.map((conditions) => conditions.join(' and ')).join(' or ')
  const given = parseAlternatives(search)
  const zoned = join(given.map((conditions) => conditions.map(addZone)))
  return zoned === join(given) ? search : zoned
}
