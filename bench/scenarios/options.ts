// The command line of the brokers' benchmark.
import { parseArgs } from 'node:util'

export const USAGE = `Usage: npm run bench -- --part brokers [options]

Runs scenarios that compare two versions of Odradek, and prints their medians. It needs Linux, Java 17, Maven, Go
and a C compiler, and an otherwise idle machine.

  --short          codecs, connections and memory with small loads, once: under five minutes
  --only REGEXP    the scenarios whose name matches
  --rounds N       the number of rounds (default 3)
  --quick          small loads
  --name NAME      writes bench/results/NAME.md and NAME.json (default: "brokers", the text of --only, or "short")
  --compare NAME   adds the change of each figure since the run of that name
  --sources        runs Odradek from its sources instead of the built package, or the one in ODRADEK_PACKAGE

Before and after a change:
  npm run bench -- --part brokers --short --name short-before
  npm run bench -- --part brokers --short --compare short-before`

const SHORT = ['--only', '^(codecs|connections|resident)', '--quick', '--rounds', '1', '--name', 'short']

/** Throws an error whose message names the wrong argument. */
export function parseOptions(args: readonly string[]) {
  const { values } = parseArgs({
    // Other arguments take precedence over those of --short, wherever they stand.
    args: args.includes('--short') ? [...SHORT, ...args.filter((argument) => argument !== '--short')] : [...args],
    options: {
      help: { type: 'boolean', short: 'h', default: false },
      quick: { type: 'boolean', default: false },
      rounds: { type: 'string', default: '3' },
      only: { type: 'string' },
      name: { type: 'string' },
      compare: { type: 'string' },
      sources: { type: 'boolean', default: false }
    }
  })
  if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error(`--rounds is a whole number from 1, not ${values.rounds}`)
  if (values.name !== undefined && !/^[\w.-]+$/.test(values.name))
    throw new Error(`--name is a file name without a folder, not ${values.name}`)
  return { ...values, rounds: Number(values.rounds) }
}
