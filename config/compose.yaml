# This file runs the example shop twice on one machine, each with a sidecar, behind nginx:
#   docker compose --file config/compose.yaml up --build
# Then open http://127.0.0.1:3000. manual/containers.md says how to put your own app in its place.

x-sidecar: &sidecar
  image: sessioncast
  # The image is not in a registry. sidecar-1 builds it for both sidecars.
  pull_policy: never
  # The sidecar that starts first makes the key.
  entrypoint:
    - sh
    - -ec
    - |
      flock /etc/sessioncast sh -c 'test -e /etc/sessioncast/key || sessioncast keygen >/dev/null'
      exec sessioncast "$$@"
    - sh
  command: [start]
  environment:
    SESSIONCAST_GOSSIP_INTERFACE: auto
    SESSIONCAST_GOSSIP_KEY_FILE: /etc/sessioncast/key
    SESSIONCAST_SESSIONS_DIRECTORY: /var/lib/sessioncast
    # Sessions are stored outside the heap, so the heap does not need its default half of the memory.
    NODE_OPTIONS: --max-old-space-size=298 --max-semi-space-size=2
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
    interval: 5s
    start_period: 1h

x-app: &app
  # Put your app here. It has to listen on port 3000.
  build: { context: .., dockerfile: config/Dockerfile, target: shop }
  environment:
    SESSION_SECRET: ${SESSION_SECRET:-only-for-the-example}
  # Group 1000 may use the socket. An app that starts as root and then changes its user, as php-fpm
  # does, would lose that group. So name the app's user here; 33 is www-data.
  user: "33:33"
  group_add: ["1000"]
  # nginx sends requests to all containers with this name.
  networks: { default: { aliases: [app] } }
  restart: unless-stopped

services:
  sidecar-1:
    <<: *sidecar
    build:
      context: ..
      dockerfile: config/Dockerfile
    hostname: host-1
    volumes: [socket-1:/run/sessioncast, sessions-1:/var/lib/sessioncast, key:/etc/sessioncast]
  app-1:
    <<: *app
    volumes: [socket-1:/run/sessioncast]
    depends_on:
      sidecar-1: { condition: service_healthy }

  sidecar-2:
    <<: *sidecar
    hostname: host-2
    volumes: [socket-2:/run/sessioncast, sessions-2:/var/lib/sessioncast, key:/etc/sessioncast]
  app-2:
    <<: *app
    volumes: [socket-2:/run/sessioncast]
    depends_on:
      sidecar-2: { condition: service_healthy }

  nginx:
    image: docker.io/library/nginx:stable
    # nginx has to be told the name server, which differs between Docker and Podman.
    command:
      - sh
      - -ec
      - |
        awk '/^nameserver/ { print "resolver", $$2, "valid=1s ipv6=off;"; exit }' /etc/resolv.conf \
          >/etc/nginx/conf.d/resolver.conf
        exec nginx -g 'daemon off;'
    ports: ["${SHOP_ADDRESS:-127.0.0.1:3000}:80"]
    volumes: ["./examples/shop/nginx.conf:/etc/nginx/conf.d/default.conf:ro,z"]
    depends_on: [app-1, app-2]
    restart: unless-stopped

volumes:
  key:
  sessions-1:
  sessions-2:
  socket-1:
  socket-2:
