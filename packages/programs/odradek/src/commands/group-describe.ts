// The output of `odradek group describe` for all group types: each partition with its offset, lag and member, and the
// members without partitions.
import type { Admin } from '@odradek/client'
import { describeGroup, groupPartitions } from '@odradek/operations/groups'
import type { Listing } from './support/output.ts'

export async function groupListing(admin: Admin, groupId: string): Promise<Listing> {
  const group = await describeGroup(admin, groupId)
  const { kind, state, members } = group
  const rows = await groupPartitions(admin, group)
  const idle = members.filter((one) => one.partitions.length === 0).map(({ name }) => ({ member: name }))
  return {
    rows: [...rows.map((row) => ({ ...row })), ...idle],
    columns: ['topic', 'partition', 'offset', 'end', 'lag', 'member'],
    title: `${groupId}: ${kind}, ${state}, ${members.length === 1 ? 'one member' : `${members.length} members`}`
  }
}
