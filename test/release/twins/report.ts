// Describes a scenario that is worse with the new release.
import type { ComparisonOptions } from './comparison.ts'
import type { Finding } from './measures.ts'
import type { Scenario } from './scenario.ts'

export interface Failure {
  readonly title: string
  readonly scenario: Scenario
  readonly findings: readonly Finding[]
}

export function describeFailure({ title, scenario, findings }: Failure, options: ComparisonOptions): string {
  const steps = scenario.steps.map(({ do: name, ...rest }) =>
    [name, ...Object.values(rest).map((value) => JSON.stringify(value))].join(' ')
  )
  const sides = `--old ${options.old.name} --new ${options.new.name}${options.shiftsSchedules ? ' --noise' : ''}`
  return [
    `${title} (${scenario.program.kind}) is worse:`,
    ...findings.map((finding) => `  ${finding.name}: ${finding.old.join(' ')} -> ${finding.new.join(' ')}`),
    `  steps: ${['start', ...steps].join(', ')}`,
    `  repeat: node test/release/twins/compare.ts ${sides} --scenario '${JSON.stringify(scenario)}'`
  ].join('\n')
}
