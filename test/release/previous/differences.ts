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

export const DIFFERENCES: readonly Difference[] = []

export const REWORDINGS: readonly Rewording[] = []
