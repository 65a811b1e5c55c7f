#!/usr/bin/env node
import { launch } from './launch.mjs'

await launch(new URL('../src/zookeeper/zookeeper-server-stop.ts', import.meta.url))
