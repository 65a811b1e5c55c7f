#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/kafka-server-stop.ts', import.meta.url))
