import type { Admin } from '@odradek/client'
import { describeListGap } from '@odradek/operations/whole-lists'
import type { CommandIo } from './io.ts'

/** For an empty list, which may only look empty to this user. The output and the exit code stay the same. */
export async function reportListGap(admin: Admin, list: 'topics' | 'groups', io: CommandIo): Promise<void> {
  const gap = await describeListGap(admin, list)
  if (gap !== undefined) io.err(`${gap}\n`)
}
