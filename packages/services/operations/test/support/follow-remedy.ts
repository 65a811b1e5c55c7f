// Waits for a finding of the doctor, does what its advice says, and waits until the finding is gone.
import assert from 'node:assert/strict'
import { type Checkup, examineCluster } from '@odradek/operations/checkup'
import type { Site } from './site.ts'

type Patient = Pick<Site, 'clients' | 'pass'> & { readonly examine?: () => Promise<Checkup> }

const LOOKS_MAX = 30
const LOOK_MS = 3000

/** `remedy` gets the parts that the pattern finds in the advice and in the examples after it. */
export async function follow(
  { clients, pass, examine = () => examineCluster(clients) }: Patient,
  check: string,
  advice: RegExp,
  remedy: (...parts: string[]) => unknown
): Promise<void> {
  const until = async <T>(what: string, find: (texts: string[], all: Checkup) => T | false | null): Promise<T> => {
    for (let looks = 0; ; looks++) {
      const checkup = await examine()
      const texts = checkup.findings
        .filter((one) => one.check === check)
        .map((one) => [one.advice, ...one.examples].join('\n'))
      const found = find(texts, checkup)
      if (found) return found
      assert.ok(looks < LOOKS_MAX, `${check} with ${advice} ${what}: ${JSON.stringify(checkup)}`)
      await pass(LOOK_MS)
    }
  }
  const [, ...parts] = await until('is not found', ([text = '']) => advice.exec(text))
  await remedy(...parts)
  await pass(LOOK_MS)
  await until('stays', (texts, { unknown }) => texts.length + unknown.length === 0)
}

/** For findings that come from elsewhere than the checkup of the cluster. */
export const examinedBy = ({ clients, pass }: Site, find: () => Promise<Checkup['findings']>): Patient => ({
  clients,
  pass,
  examine: async () => ({ findings: await find(), unknown: [] })
})

export async function assertHealthy({ clients, pass }: Site): Promise<void> {
  await pass(5000)
  assert.deepEqual(await examineCluster(clients), { findings: [], unknown: [] })
}
