// The programs of the latest release's user docs that are too expensive for the gate.
import { testDocumentedPrograms } from './documented/run.ts'

testDocumentedPrograms('full')
