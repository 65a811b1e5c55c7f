// The current code continues from what the features of every release have stored. See docs/internals/publishing.md.
// Runs alone, because it changes the working directory and the clock.
import { featureFormats } from './formats/all.ts'
import { testFormats } from './formats/format.ts'

testFormats(featureFormats)
