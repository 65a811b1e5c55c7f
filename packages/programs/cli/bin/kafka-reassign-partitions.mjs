#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/kafka-reassign-partitions.ts', import.meta.url))
