const AFTER = '.,:;!?%)\\]}'
const OPENING = '(\\[{'

const places = new RegExp(
  [
    '(?<=\\s)(?=\\S)',
    `(?<=[^\\s${OPENING}'"])(?<![${AFTER}]-)(?=[${OPENING}])`,
    // A line never breaks within a number.
    `(?<=[${AFTER}])(?<!(?:^|[\\s${OPENING}'":-])\\d+(?:[.,]\\d+)*[.,](?=\\d))(?![\\s${AFTER}'"]|$)`,
    `(?<=-)(?<!(?:^|\\s)-+(?=\\d))(?<![${AFTER}]-(?=[\\d${OPENING}]))(?![\\s'-]|$)`,
    // A line may break after a signed number.
    `(?<=[${AFTER}]-\\d+)(?![\\d\\s${AFTER}'"]|$)`
  ].join('|')
)

/**
 * Splits text where Kafka's tools may break the lines of their help; spaces belong to the piece before them. The
 * positions are those of Java's line iterator, as far as help texts need it.
 */
export const pieces = (text: string): string[] => text.split(places)
