// The programs of the latest release's user docs keep working.
import { testDocumentedPrograms } from './documented/run.ts'

testDocumentedPrograms('gate')
