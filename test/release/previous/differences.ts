// Where the current code deliberately differs from the tests of the latest release. Empty both lists after a release.

export interface TestName {
  readonly file: string
  readonly title: string
}

/** The only results that may change. Behaviour that was merely worse stays, and the better one gets an option. */
export type WrongResult =
  | { readonly kind: 'lost-data' | 'granted-access' | 'false-outcome' }
  | { readonly kind: 'contradicted-manual'; readonly manual: { readonly page: string; readonly quote: string } }

export type Correction = WrongResult & {
  /**
   * A current test that shows the wrong result by failing an assertion with the released code. Its file is copied into
   * the release, so it can import only what the release has.
   */
  readonly proof: TestName
}

/** A test of the release that expects a wrong result. It must fail now. */
export type Difference = TestName & Correction & { readonly reason: string }

/** Replaces the text of a message in a file of the release. Its tests must still pass. */
export interface Rewording {
  readonly file: string
  readonly from: string
  readonly to: string
}

export const DIFFERENCES: readonly Difference[] = []

export const REWORDINGS: readonly Rewording[] = []
