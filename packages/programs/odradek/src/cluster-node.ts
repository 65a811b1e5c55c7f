// `odradek __node`: the child process for each broker of `--brokers` or `--cores`. The build makes this file an entry
// point of the server's scripts.
export { runNode } from '@odradek/server/broker-child'
