# One broker with its schema registry and its console: docker compose -f deploy/compose.yaml up
# Programs on this machine connect to localhost:9092, other services to kafka:19092.
# There is no authentication, so the ports are published only on the loopback interface.
services:
  kafka:
    image: odradek
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8081:8081"]
    stop_grace_period: 2m
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:19092,HOST://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:19092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_ODRADEK_SCHEMA_REGISTRY_LISTENER: 0.0.0.0:8081
    volumes: ["data:/var/lib/kafka/data"]
    healthcheck:
      test: ["CMD", "odradek", "cluster", "info", "-b", "localhost:19092"]
      start_period: 30s
  console:
    image: odradek
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    init: true
    command: ["odradek", "console", "-b", "kafka:19092", "--host", "0.0.0.0", "--schema-registry", "http://kafka:8081"]
    ports: ["127.0.0.1:9080:9080"]
    depends_on:
      kafka: { condition: service_healthy }
volumes:
  data:
