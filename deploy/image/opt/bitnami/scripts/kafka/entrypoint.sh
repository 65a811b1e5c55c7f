#!/bin/bash
# Commands for other images call their entrypoint by its path. This image prepares a node in its start script.
exec "${@:-/etc/kafka/docker/run}"
