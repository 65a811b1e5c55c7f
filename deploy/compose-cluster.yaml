# Three nodes, each a broker and a controller: docker compose -f deploy/compose-cluster.yaml up
# Programs on this machine connect to localhost:9092,localhost:9093,localhost:9094, other services to kafka-1:19092.
# There is no authentication, so the ports are published only on the loopback interface.
x-node: &node
  image: odradek
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 2m
x-settings: &settings
  CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:19093,2@kafka-2:19093,3@kafka-3:19093
  # These are only the initial voters. A node with a new volume replaces its previous entry in the quorum.
  KAFKA_ODRADEK_QUORUM_DYNAMIC_ENABLE: "true"
  KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: "true"
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: PLAINTEXT://:19092,HOST://:9092,CONTROLLER://:19093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_ODRADEK_HEAL_AFTER_MS: 900000
  KAFKA_ODRADEK_METRICS_LISTENER: 0.0.0.0:9464
services:
  kafka-1:
    <<: *node
    ports: ["127.0.0.1:9092:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:19092,HOST://localhost:9092
    volumes: ["data-1:/var/lib/kafka/data"]
  kafka-2:
    <<: *node
    ports: ["127.0.0.1:9093:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:19092,HOST://localhost:9093
    volumes: ["data-2:/var/lib/kafka/data"]
  kafka-3:
    <<: *node
    ports: ["127.0.0.1:9094:9092"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:19092,HOST://localhost:9094
    volumes: ["data-3:/var/lib/kafka/data"]
volumes:
  data-1:
  data-2:
  data-3:
