// The programs and commands of the latest release's guides, against the current sources.
import { missingForHosts } from '@odradek/testkit/hosts'
import { testPreviousRelease } from './previous/run.ts'

testPreviousRelease('guides', { skip: missingForHosts() })
