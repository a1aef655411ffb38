# A three-node cluster on one Docker host, for development. docs/getting-started.md explains how to build the image.
#
#   export TROUPE_CLUSTER_SECRET=$(openssl rand -base64 32) TROUPE_REQUIREPASS=$(openssl rand -hex 16)
#   docker compose -f cmd/package/compose.yaml up -d
#
# The nodes authenticate each other, but --insecure leaves their traffic on the Compose network unencrypted.
name: troupe

x-node: &node
  image: troupe:0.1.0
  environment:
    TROUPE_CLUSTER_SECRET: ${TROUPE_CLUSTER_SECRET:?set it to a secret of at least 16 characters}
    TROUPE_REQUIREPASS: ${TROUPE_REQUIREPASS:?set it to the password for clients}
    # This lets `docker compose exec node1 troupe cluster status` log in.
    TROUPE_PASS: ${TROUPE_REQUIREPASS:?set it to the password for clients}
  # A node hands off its shards before it exits, which can take longer than Docker's default of 10 seconds.
  stop_grace_period: 5m

services:
  node1:
    <<: *node
    command: --name node1 --advertise node1 --join node1,node2,node3 --bootstrap-expect 3 --insecure
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:9121:9121"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    command: --name node2 --advertise node2 --join node1,node2,node3 --bootstrap-expect 3 --insecure
    ports: ["127.0.0.1:6380:6379", "127.0.0.1:9122:9121"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    command: --name node3 --advertise node3 --join node1,node2,node3 --bootstrap-expect 3 --insecure
    ports: ["127.0.0.1:6381:6379", "127.0.0.1:9123:9121"]
    volumes: ["node3:/data"]

volumes:
  node1:
  node2:
  node3:
