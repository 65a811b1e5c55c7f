#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/commands/kafka-json-schema-console-producer.ts', import.meta.url))
