// Topics, queues, users, schemas and connectors from files: reading, planning, changing and exporting
// (docs/internals/operations.md).
export {
  type Declarations,
  type DeclaredQueue,
  type DeclaredTopic,
  type DeclaredUser,
  declaredTopicNames,
  fieldPlace,
  formatPlace,
  formatProblem,
  formatProblems,
  mergeDeclarations,
  NOTHING,
  type Place,
  type Problem,
  queueTopics
} from './declarations.ts'
export { createEditorSchema } from './editor-schema.ts'
export { executePlan, hasLosses, type Outcome, requireExecutable } from './execute.ts'
export { type ExportKind, exportCluster } from './export.ts'
export { formatChange, formatPlan } from './format.ts'
export { planSinceLastApplied } from './last-applied/plan.ts'
export { completeNewTopics } from './owned-topics.ts'
export type { ApplyClients, Change, Note } from './plan/draft.ts'
export { type Plan, planApply } from './plan/plan.ts'
export { parseDeclarations, readDeclarations } from './read/files.ts'
export { declareTopics } from './read/objects.ts'
export { SeenFiles } from './read/seen-files.ts'
export { ACL_OPERATIONS, ACL_RESOURCES } from './user-names.ts'
