# Two hosts on one machine, each an app with its sidecar. First make a key that the sidecars, which
# run as user 1000, can read:
#   docker compose build sidecar-1
#   docker run --rm --user 0 --volume /etc/sessioncast:/etc/sessioncast sessioncast keygen
#   sudo chown 1000 /etc/sessioncast/key
# The bridge that Compose makes for them passes multicast. Between machines it does not:
# see CONTAINERS.md.

x-sidecar: &sidecar
  image: sessioncast
  # The image is in no registry: sidecar-1 builds it for both.
  pull_policy: never
  environment:
    SESSIONCAST_GOSSIP_INTERFACE: auto
    SESSIONCAST_GOSSIP_KEY_FILE: /run/secrets/sessioncast-key
    # Sessions are outside the heap, for which Node would take half of the memory limit.
    NODE_OPTIONS: --max-old-space-size=256
  secrets: [sessioncast-key]
  mem_limit: 1g
  # Sessions are secrets: they go to no disk, be it by swapping or by a core dump.
  memswap_limit: 1g
  ulimits:
    core: 0
  # It stops when another node has its sessions: gossip.handoverMs, and some time more.
  stop_grace_period: 150s
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  healthcheck:
    # It is healthy when it has all sessions of the cluster.
    test: [CMD, sessioncast, health, --ready]
    timeout: 10s
    interval: 60s
    start_period: 1h
    start_interval: 1s

x-app: &app
  # Yours, with a store of sessioncast. It finds the socket in /run/sessioncast by itself, and may use
  # it as a member of the sidecar's group.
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
