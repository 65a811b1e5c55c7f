#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/zookeeper/zookeeper-shell.ts', import.meta.url))
