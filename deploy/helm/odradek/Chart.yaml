apiVersion: v2
name: odradek
description: Odradek, Apache Kafka in TypeScript
type: application
version: 0.13.0
appVersion: "0.13.0"
