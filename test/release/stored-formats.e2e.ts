// The current code continues from the oldest fixture of each format. See docs/internals/publishing.md.
// Runs alone, because it changes the working directory and the clock.
import { dataFormats } from './formats/all.ts'
import { testFormats } from './formats/format.ts'

testFormats(dataFormats)
