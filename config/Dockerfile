# Build the sidecar's image with: docker build --file config/Dockerfile --tag sessioncast .
# compose.yaml and kubernetes.yaml use it, and manual/containers.md explains it.

FROM node:26-slim AS package
WORKDIR /package
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY tsconfig.json CHANGELOG.md LICENSE README.md ./
COPY bin bin
COPY config config
COPY src src
RUN npm pack

# This is the example app of compose.yaml.
FROM package AS shop
ENV SHOP_HOST=0.0.0.0 NODE_ENV=production
CMD ["node", "config/examples/shop/app.mjs"]

FROM node:26-slim
# With a mount instead of this copy, Podman would reuse the layer of an earlier package.
COPY --from=package /package/sessioncast-*.tgz /opt/
# wasmoon runs the Lua scripts of Redis clients, and ioredis talks to a backing store.
RUN npm install --global /opt/sessioncast-*.tgz wasmoon@1.16.0 ioredis@6
# These are the places for the socket, the key and the sessions. A new volume inherits their owner.
RUN install --directory --owner=node --group=node --mode=0750 /run/sessioncast && \
    install --directory --owner=node --group=node /etc/sessioncast /var/lib/sessioncast
# With this, the socket goes into a volume at /run/sessioncast, and errors give advice for containers.
ENV SIDECAR_IN_IMAGE=1
# These save memory; sessioncast.service says how.
ENV NODE_OPTIONS=--max-semi-space-size=2 MALLOC_MMAP_THRESHOLD_=32768 MALLOC_TOP_PAD_=1048576
USER 1000:1000
ENTRYPOINT ["sessioncast"]
CMD ["start"]
