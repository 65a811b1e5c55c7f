// Controllers of Apache Kafka and of Odradek vote in one quorum. variants.e2e.ts has the previous release of Apache
// Kafka and a dynamic quorum.

import { kafka44ClassPath } from '../../support/toolchains.ts'
import { testFailOver } from './steps.ts'

testFailOver('4.4', kafka44ClassPath, ['apache', 'apache', 'odradek'])
