# This file runs two apps on one machine, each with its own sidecar. The sidecars run as user 1000.
# First create a key that they can read, from this directory:
#   docker compose build sidecar-1
#   docker run --rm --user 0 --volume /etc/sessioncast:/etc/sessioncast sessioncast keygen
#   sudo chown 1000 /etc/sessioncast/key
# The bridge network of Compose carries multicast only within one machine. For several machines,
# see "Containers" in manual/deploying.md.

x-sidecar: &sidecar
  image: sessioncast
  # The image is not in a registry. sidecar-1 builds it for both sidecars.
  pull_policy: never
  environment:
    SESSIONCAST_GOSSIP_INTERFACE: auto
    SESSIONCAST_GOSSIP_KEY_FILE: /run/secrets/sessioncast-key
    # Sessions are stored outside the heap, so the heap does not need its default half of the memory.
    NODE_OPTIONS: --max-old-space-size=298 --max-semi-space-size=2
  secrets: [sessioncast-key]
  mem_limit: 1g
  # Swap and core dumps are off, because they would write sessions to disk unencrypted.
  memswap_limit: 1g
  ulimits:
    core: 0
  # This must exceed gossip.handoverMs, the time allowed for handing the sessions to another node.
  stop_grace_period: 150s
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  healthcheck:
    # The sidecar is healthy when it has all sessions of the cluster.
    test: [CMD, sessioncast, health, --ready]
    timeout: 10s
    interval: 60s
    start_period: 1h
    start_interval: 1s

x-app: &app
  # Use your app's image here. Its session store finds the socket in /run/sessioncast automatically,
  # and group_add gives it access.
  image: shop
  group_add: ["1000"]
  restart: unless-stopped

services:
  sidecar-1:
    <<: *sidecar
    build:
      context: ..
      dockerfile: config/Dockerfile
    hostname: host-1
    volumes: [socket-1:/run/sessioncast]
  app-1:
    <<: *app
    volumes: [socket-1:/run/sessioncast]
    depends_on:
      sidecar-1: { condition: service_healthy }

  sidecar-2:
    <<: *sidecar
    hostname: host-2
    volumes: [socket-2:/run/sessioncast]
  app-2:
    <<: *app
    volumes: [socket-2:/run/sessioncast]
    depends_on:
      sidecar-2: { condition: service_healthy }

volumes:
  socket-1:
  socket-2:

secrets:
  sessioncast-key:
    file: /etc/sessioncast/key
