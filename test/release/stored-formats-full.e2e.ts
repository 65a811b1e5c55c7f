// The fixtures between the oldest and the newest of each format, which only the full suite verifies.
// Runs alone, because it changes the working directory and the clock.
import { featureFormats } from './formats/all.ts'
import { intermediate, testFormats } from './formats/format.ts'
import { logDirectories } from './formats/log-directories.ts'

testFormats([logDirectories, ...featureFormats], intermediate)
