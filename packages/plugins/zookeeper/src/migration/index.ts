export {
  configOfDirectories,
  type MigrationOptions,
  migrateDirectories,
  planMigration,
  undoMigration
} from './migrate-directories.ts'
export { readOldCluster } from './read-cluster.ts'
