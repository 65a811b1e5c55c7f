#!/usr/bin/env node
import { launch } from '@odradek/cli/launch'

// Without a command, odradek starts a broker.
const [command = 'start'] = process.argv.slice(2)
await launch(new URL('../src/main.ts', import.meta.url), {
  isServer: command === 'start' || command === '__node' || command.startsWith('-')
})
