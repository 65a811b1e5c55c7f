export {
  configOfDirectories,
  type MigrationOptions,
  type MigrationPlan,
  migrateDirectories,
  planMigration,
  undoMigration
} from './migrate-directories.ts'
export { type OldCluster, readOldCluster } from './read-cluster.ts'
