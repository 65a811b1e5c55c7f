// Where the current code deliberately differs from the tests of the latest release. Empty both lists after a release.

interface TestName {
  readonly file: string
  readonly title: string
}

/** A test of the release that expects a wrong result. It must fail now. */
export interface Difference extends TestName {
  readonly reason: string
  /** The current test that shows that the old result was wrong. */
  readonly proof: TestName
}

/** Replaces the text of a message in a file of the release. Its tests must still pass. */
export interface Rewording {
  readonly file: string
  readonly from: string
  readonly to: string
}

export const DIFFERENCES: readonly Difference[] = [
  {
    file: 'test/client/surprises.sim.ts',
    title: 'a transaction takes the records of its function and its tx, and no others',
    reason: 'A refused send may belong to the transaction, which then committed only some of its records.',
    proof: {
      file: 'test/release/programs/client.sim.ts',
      title: `a refused \${name} in a callback aborts the transaction, and tx works there`
    }
  }
]

export const REWORDINGS: readonly Rewording[] = []
