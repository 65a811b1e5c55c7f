// Removes the parts of a tool's output that differ between two runs: sizes, offsets and times of a node, and the order
// of Java's sets of enums, which changes with every process.

const sorted = (text: string): string =>
  text
    .replace(/\[[A-Z_]+(?:, [A-Z_]+)+\]/g, (list) => list.slice(1, -1).split(', ').sort().join(' '))
    .replace(/^ \t/gm, '\t')
    .split('\n')
    .sort()
    .join('\n')

const sortedNames = (names: string): string => names.split(', ').sort().join(', ')

/** Ignores the random groups of consumers without a group, and the order of sets. */
const withoutChanceGroups = (text: string): string =>
  text
    .replace(/^\nGROUP .*\nconsole-consumer-\S+ .*\n/gm, '')
    .replace(/^(\nConsumer group ')?console-consumer-.*\n/gm, '')
    .replace(/'console-consumer-[^']*'(?:, )?/g, '')
    .replace(/(?<=Deletion of requested consumer groups \().*(?=\) was)/, (names) =>
      sortedNames(names.replace(/, $/, ''))
    )
    .replace(/(?<=Valid states are: ).*/, sortedNames)
    .replace(/\[[\w-]+\](?:, \[[\w-]+\])+/, sortedNames)

const byTool: Readonly<Record<string, (text: string) => string>> = {
  'kafka-acls': sorted,
  'kafka-broker-api-versions': (text) => text.replace(/^\S+ (?=\(id: )/gm, '<BOOTSTRAP> '),
  'kafka-consumer-groups': withoutChanceGroups,
  'kafka-delegation-tokens': (text) =>
    text.replace(/[A-Za-z0-9+/]{86}==/g, '<HMAC>').replace(/\d{4}-\d\d-\d\dT\d\d:\d\d/g, '<DATE>'),
  'kafka-features': (text) => text.replace(/Epoch: \d+/g, 'Epoch: <N>'),
  'kafka-log-dirs': (text) =>
    text.replace(/"size":\d+/g, '"size":<N>').replace(/"logDir":"[^"]*"/g, '"logDir":"<LOGDIR>"'),
  'kafka-metadata-quorum': (text) =>
    text
      .replace(/(?<=^HighWatermark: +)\d+/gm, '<N>')
      .replace(/(?<=^\d+ +\t\S+ *\t)\d+ *(?=\t)/gm, '<N>')
      .replace(/\d{13}/g, '<MS>')
      .replace(/\d+ ms ago +/g, '<N> ms ago')
      .replace(/CONTROLLER:\/\/[^"]*/g, 'CONTROLLER://<CONTROLLER>'),
  'kafka-reassign-partitions': (text) => text.replace(/"log_dirs":\["[^"]*[/>][^"]*"\]/g, '"log_dirs":["<LOGDIR>"]'),
  'kafka-transactions': (text) =>
    text
      // The third column has the producer id in the list and in the description of transactions.
      .replace(/(?<=^(?:[a-z-]+ *\t\d+|\d+ *\t[a-z-]+) *\t)\d+ *(?=\t)/gm, '0')
      .replace(/^\d+ *(?=\t)/gm, '<N>')
      .replace(/\d{13}/g, '<MS>')
      // The duration of a transaction differs between runs.
      .replace(/(?<=[a-z] *\t\d+ *\t<MS> *\t)(?:\d+|<N>) *(?=\t)/g, '<N>')
}

/** The text of an exception that Java printed after its message: class, frames and causes. */
const trace = /^(?:[\w$]+\.)+[\w$]+(?:: .*)?\n\t<STACK>\n(?:Caused by: .*\n(?:\t<STACK>\n)?|\tSuppressed: .*\n)*\n*/gm
const withoutFrames = /^(.*: )?(.*)\n(?:[\w$]+\.)+[\w$]+: \2\n\n*/gm

/** Removes the version, levels, APIs and limits of group settings that Kafka 4.4 added, because the other side is 4.3.1. */
const withoutAdditions = (text: string): string =>
  text
    .replace(/^4\.4\.0$/m, '4.3.1')
    .replace(/^4\.4\.0 \(Commit:odradek\)$/m, '4.3.1 (Commit:26b251a451ce941d)')
    .replace(', 4.4-IV0, 4.4-IV1, 4.4-IV2, 4.5-IV0', ', 4.4-IV0')
    .replace(/(?<=or equal to group\.\S+) \((?:minimum|maximum) \d.*\)/g, '')
    .replace(
      ',\n\tStreamsGroupTopologyDescriptionUpdate(93): UNSUPPORTED,\n\tUnregisterController(94): UNSUPPORTED',
      ''
    )

export function comparable(tool: string, text: string): string {
  const said = withoutAdditions(text)
    .replace(trace, '')
    .replace(/^Caused by: .*\n/gm, '')
    .replace(withoutFrames, '$1$2\n')
  return byTool[tool]?.(said) ?? said
}

/** These recorded runs print the default feature level of Kafka 4.3, so they need it as an argument. */
export function recordedRelease(run: number | undefined): string[] {
  return run === 269 || run === 336 || run === 342 ? ['--release-version', '4.3-IV0'] : []
}
