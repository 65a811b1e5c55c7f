export * from '@odradek/embedded/vitest'
