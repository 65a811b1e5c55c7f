apiVersion: v2
name: odradek
description: Odradek, Apache Kafka in TypeScript
type: application
version: 0.12.0
appVersion: "0.12.0"
