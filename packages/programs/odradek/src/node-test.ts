export * from '@odradek/embedded/node-test'
