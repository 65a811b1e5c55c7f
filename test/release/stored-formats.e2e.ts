// The current code continues from the oldest and the newest fixture of each feature. See docs/internals/publishing.md.
// Runs alone, because it changes the working directory and the clock.
import { featureFormats } from './formats/all.ts'
import { oldestAndNewest, testFormats } from './formats/format.ts'

testFormats(featureFormats, oldestAndNewest)
