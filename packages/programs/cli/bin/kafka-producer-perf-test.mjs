#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/kafka-producer-perf-test.ts', import.meta.url))
