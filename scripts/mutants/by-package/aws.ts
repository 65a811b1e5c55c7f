// Mutants of packages/foundation/aws.
import type { Mutant } from '../mutant.ts'

export const awsMutants: readonly Mutant[] = [
  {
    name: 'missing answers: an S3 error with status 200 counts as a stored object',
    breaks: 'CN1',
    file: 'packages/foundation/aws/src/s3-client.ts',
    edits: [["method === 'GET' || !hasErrorBody", "method !== 'POST' || !hasErrorBody"]],
    killedBy: {
      file: 'packages/foundation/aws/test/s3-client.test.ts',
      title: 'an error in the body outweighs a success status'
    }
  }
]
