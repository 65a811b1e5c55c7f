// Mutants of packages/foundation/protocol.
import type { Mutant } from '../mutant.ts'

export const protocolMutants: readonly Mutant[] = [
  {
    name: 'records: an uncompressed record may claim the offset of another record',
    breaks: 'O2',
    file: 'packages/foundation/protocol/src/records/assign-offsets.ts',
    edits: [["options.origin === 'client' && !checks.hasConsecutiveOffsets", 'false']],
    killedBy: {
      file: 'packages/foundation/protocol/test/records-validate.test.ts',
      title: 'an uncompressed record cannot claim the offset of another record'
    }
  }
]
